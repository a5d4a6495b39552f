// The options of `task create` that make an array from the combinations of several lists.
#include "apps/hivectl/tasks/task_actions.hpp"
#include "core/validation/fan_out_rules.hpp"

namespace hive::hivectl {

void add_matrix_options(CLI::App& to, create_task_options& options) {
  auto* axis = to.add_option("--axis", options.axes,
                             "Create an array with one item per combination of these lists, as NAME=JSON; repeatable");
  axis->allow_extra_args(false);
  for (const char* other : {"--array", "--each-line", "--from-json"}) axis->excludes(to.get_option(other));
  to.add_option("--exclude", options.excluded, "JSON list of combinations to leave out")->needs(axis);
  to.add_option("--include", options.included, "JSON list of items to add after the combinations")->needs(axis);
}

result<void> set_matrix(const create_task_options& options, v1::TaskSpec& spec) {
  v1::FanOut& matrix = *spec.mutable_fan_out();
  for (const std::string& text : options.axes) {
    const auto pair = parse_label(text, "--axis");
    if (!pair) return pair.failure();
    v1::FanOut::Axis& axis = *matrix.add_axes();
    axis.set_name(pair->key());
    axis.set_values(pair->value());
  }
  matrix.set_exclude(options.excluded);
  matrix.set_include(options.included);
  matrix.set_name_by(options.items.name_by);
  matrix.set_max_parallel(options.items.max_parallel);
  if (options.items.max_failures.empty()) return {};
  const auto set = core::set_max_failures(options.items.max_failures, matrix);
  if (!set) return error{set.failure().code, set.failure().message, "--max-failures"};
  return {};
}

}  // namespace hive::hivectl
