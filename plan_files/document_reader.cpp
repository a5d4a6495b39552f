#include <algorithm>
#include <cstdio>
#include <filesystem>
#include <functional>
#include <optional>
#include <set>
#include <utility>

#include "base/plan_flags.hpp"
#include "core/plan_validation/plan_validator.hpp"
#include "core/plan_validation/strict_refusal.hpp"
#include "core/plan_validation/sub_plan_rules.hpp"
#include "core/validation/limits.hpp"
#include "core/validation/text_rules.hpp"
#include "plan_files/default_cache.hpp"
#include "plan_files/default_limits.hpp"
#include "plan_files/file_text.hpp"
#include "plan_files/included_files.hpp"
#include "plan_files/plan_checks.hpp"
#include "plan_files/plan_files.hpp"
#include "plan_files/steps/rule_fields.hpp"
#include "plan_files/steps/step_reader.hpp"
#include "plan_files/yaml/json_escapes.hpp"

namespace hive::plan_files {
namespace {

v1::FailurePolicy read_failure_policy(const field& where) {
  const std::string text = read_text(where);
  if (text == "fail_fast") return v1::FAILURE_POLICY_FAIL_FAST;
  if (text == "continue") return v1::FAILURE_POLICY_CONTINUE;
  refuse(where, "must be fail_fast or continue, not " + kind_of(where.node));
}

/// Refuses the keys that chose older rules. The guides of release 1.4.0 show `edition: 2028`, which changes nothing.
void refuse_older_rules(const map_reader& map) {
  if (const auto strict = map.find("strict")) {
    refuse(*strict,
           "was removed, because every plan is strict: its shell code stops at the first error and takes values "
           "literally, and each command runs in a folder of its own. Delete this key; see docs/upgrade/2.0.md");
  }
  const auto edition = map.find("edition");
  if (!edition || (edition->node.is_text() && edition->node.text() == "2028")) return;
  refuse(*edition,
         "cannot be " + kind_of(edition->node) +
             ", because every plan has the rules of 2028: external inputs are copied and count by their content, a "
             "null in text fails its step, and a cached step runs again after a need that hands it no file. Delete "
             "this key; see docs/upgrade/2.0.md");
}

/// The keys of a parameter whose fields have other names.
const key_names parameter_field_names = {
    {".default_value", {"default"}}, {".allowed_values", {"enum"}}, {".minimum", {"min"}},    {".maximum", {"max"}},
    {".pattern", {"pattern"}},       {".is_secret", {"secret"}},    {".columns", {"columns"}}};

/// Reads a file from its beginning to its end, step by step, so that the tree of all of it is never there.
// NOLINTBEGIN(misc-no-recursion): sub-plans have a bounded depth
class plan_reader {
 public:
  /// `depth`: how many plans enclose this one.
  plan_reader(std::string_view text, std::string_view file_name, included_files& files, std::uint32_t depth)
      : text_(text), file_name_(file_name), files_(files), depth_(depth) {}
  /// Reads a plan that is written in a step.
  plan_reader(const field& in_place, step_defaults inherited, included_files& files, std::uint32_t depth)
      : file_name_(in_place.file_name),
        files_(files),
        depth_(depth),
        in_place_(in_place),
        defaults_(std::move(inherited)) {}

  packed_plan read() {
    const field root = root_of(walk([this](std::size_t i, const yaml_node& step) { add_step(i, step); }));
    read_head(root);
    if (late_defaults_) {  // they stand behind the steps: once more, with them
      plan_ = packed_plan{};
      refused_.reset();
      calls_.clear();
      in_place_bytes_ = 0;
      walk([this](std::size_t i, const yaml_node& step) { add_step(i, step); });
      read_head(root);
    }
    if (refused_) throw refusal{*std::move(refused_)};
    if (plan_.size() == 0) refuse(map_of(root).require("steps"), "must not be empty");
    graph_fault fault;
    if (!check_graph(plan_, fault)) refuse_graph(fault);
    uncache_side_effects(cached_by_default_, plan_);
    check_rules();
    check_default_interpreter();
    warn_of_uncached_value();
    warn_of_cached_load();
    for (const std::size_t index : calls_) check_call(index);
    return std::move(plan_);
  }

 private:
  static map_reader map_of(const field& root) {
    const std::vector<std::string> keys{
        "name",  "failure_policy", "deadline", "max_parallel",    "limits",      "params", "defaults",
        "steps", "finally",        "result",   "finally_timeout", "description", "labels", "outputs"};
    return {root, keys, "x-", {"strict", "edition"}};  // those two are for refuse_older_rules()
  }

  [[nodiscard]] std::string prefix() const { return in_place_ ? in_place_->path + "." : std::string{}; }
  [[nodiscard]] std::string path_of(std::size_t step) const { return prefix() + "steps[" + std::to_string(step) + "]"; }
  [[nodiscard]] field root_of(const yaml_node& root) const { return in_place_.value_or(field{file_name_, {}, root}); }

  yaml_node walk(std::function<void(std::size_t, const yaml_node&)> on_step) {
    if (in_place_) return in_place_->node;
    const tree_visitor visitor{[this](const yaml_node& key, const yaml_node& value) { see_entry(key, value); },
                               std::move(on_step)};
    return read_tree(text_, file_name_, visitor);
  }

  void see_entry(const yaml_node& key, const yaml_node& value) {
    if (key.text() != "defaults" || value.is_null() || has_defaults_ || has_seen_steps_) return;
    defaults_ = read_defaults({file_name_, "defaults", value, key.line()}, defaults_);
    has_defaults_ = true;
  }

  void add_step(std::size_t i, const yaml_node& step) {
    has_seen_steps_ = true;
    if (refused_) return;  // the defaults may still come, and make it right
    if (i >= limits.plan_steps_max) {
      refuse({file_name_, "steps", step},
             "a plan can have at most " + std::to_string(limits.plan_steps_max) + " steps");
    }
    try {
      add({file_name_, path_of(i), step}, /*is_finally=*/false);
    } catch (refusal& refused) {
      refused_ = std::move(refused.failure);
    }
  }

  void read_head(const field& root) {
    refuse_wfformat(root);
    const map_reader map = map_of(root);
    v1::PlanDocument& head = plan_.head();
    if (const auto name = map.find("name")) head.set_name(read_name(*name, limits.name_bytes_max));
    refuse_older_rules(map);
    set_plan_flags(head);
    if (const auto policy = map.find("failure_policy")) head.set_failure_policy(read_failure_policy(*policy));
    if (const auto deadline = map.find("deadline")) head.set_deadline_ms(read_duration_ms(*deadline));
    if (const auto most = map.find("max_parallel")) {
      head.set_max_parallel(static_cast<std::uint32_t>(read_integer(*most, 1, limits.plan_steps_max)));
    }
    if (const auto held = map.find("limits")) read_held(*held, head);
    if (const auto text = map.find_filled("description"))
      head.set_description(read_bounded(*text, core::description_bytes_max));
    if (const auto labels = map.find_filled("labels")) read_labels(*labels, *head.mutable_labels(), false);
    const auto defaults = map.find_filled("defaults");
    late_defaults_ = defaults && !has_defaults_;
    if (defaults && !has_defaults_) defaults_ = read_defaults(*defaults, defaults_);
    has_defaults_ = true;
    // What is a list was read on the way, unless it stands elsewhere.
    const field steps = map.require("steps");
    const auto items = read_items(steps);
    for (std::size_t i = 0; !late_defaults_ && i < items.size(); ++i) add_step(i, items[i].node);
    read_params(map, head);
    for (v1::PlanParameter& parameter : *head.mutable_parameters()) files_.locate_default(parameter);
    if (const auto result = map.find("result")) head.set_result(read_expression(*result));
    if (const auto outputs = map.find_filled("outputs")) {
      for (const auto& [name, value] : read_entries(*outputs)) {
        check_output_name(name, value);
        v1::Label& output = *head.add_outputs();
        output.set_key(name);
        output.set_value(read_expression(value));
      }
    }
    const auto last = map.find_filled("finally");
    if (const auto timeout = map.find("finally_timeout")) {
      if (!last) refuse(*timeout, "needs steps under 'finally'");
      head.set_finally_timeout_ms(read_duration_ms(*timeout));
    }
    if (last && !late_defaults_ && !refused_) add_finally(*last);
  }

  static void check_output_name(const std::string& name, const field& where) {
    if (name.find("${{") == std::string::npos) return;
    refuse(where,
           "expressions in the name of an output are not evaluated; use a fixed name, and give each run its own "
           "--output-dir");
  }

  /// A plan in place that declares no parameters takes those that its step passes.
  void read_params(const map_reader& map, v1::PlanDocument& head) const {
    if (const auto params = map.find_filled("params")) return read_parameters(*params, head);
    if (!passed_params_ || !passed_params_->node.is_mapping()) return;
    for (const auto& [name, value] : read_entries(*passed_params_)) {
      if (const auto named = core::check_name(name, limits.name_bytes_max, "name"); !named)
        refuse(value, named.failure().message);
      head.add_parameters()->set_name(name);
    }
  }

  /// What the plan as a whole holds.
  static void read_held(const field& where, v1::PlanDocument& head) {
    read_limits(where, *head.mutable_limits());
    for (const auto& use : head.limits())
      if (use.key().find("${{") != std::string::npos) refuse(where, "a plan-level limit cannot contain expressions");
    if (const auto checked = core::check_head(head, limits); !checked) refuse(where, checked.failure().message);
  }

  void add_finally(const field& where) {
    first_finally_ = plan_.size();
    for (const field& item : read_items(where)) add(item, /*is_finally=*/true);
  }

  void read_sub_plan(const map_reader& map, v1::PlanStepSpec& step) {
    const field where = map.require("plan");
    v1::SubPlan& sub_plan = *step.mutable_sub_plan();
    if (depth_ == core::sub_plan_depth_max) refuse(where, core::sub_plans_too_deep({}).message);
    if (!sub_plan.name().empty()) sub_plan.set_name(files_.path_of(sub_plan.name()));
    if (sub_plan.has_document()) {
      plan_reader reader{where, inherited_defaults(defaults_, map, step), files_, depth_ + 1};
      reader.passed_params_ = map.find_filled("params");
      *sub_plan.mutable_document() = adopt(reader.read());
      // Aliases can repeat a document many times over.
      in_place_bytes_ += sub_plan.document().ByteSizeLong();
      if (auto wrong = core::check_document_bounds(0, in_place_bytes_)) refuse(where, wrong->message);
    }
    if (sub_plan.definition().empty()) calls_.push_back(plan_.size());
  }

  /// Reads the file that a step names, if any, and compares the step's `params` with the parameters of its sub-plan.
  void check_call(std::size_t index) {
    const v1::PlanStepSpec step = plan_.step(index);
    const std::string path = "steps[" + std::to_string(index) + "].";
    const auto parse = [this](std::string_view text, const std::string& file_name) {
      const auto converted = json_as_yaml(text);
      plan_reader reader{converted ? std::string_view{*converted} : text, file_name, files_, depth_ + 1};
      return adopt(reader.read());
    };
    const v1::SubPlan& sub_plan = step.sub_plan();
    const auto document = sub_plan.has_document() ? result<const v1::PlanDocument*>{&sub_plan.document()}
                                                  : files_.load(sub_plan.name(), parse);
    if (!document) refuse_field({errc::invalid_argument, document.failure().message, path + "sub_plan"});
    if (auto wrong = core::check_sub_plan_arguments(step.task().payload(), plan_.head(), **document, limits))
      refuse_field({errc::invalid_argument, wrong->message, path + "arguments.*"});
  }

  void add(const field& where, bool is_finally) {
    const local_file_finder find = [this](const std::string& path) { return files_.find_local(path); };
    v1::PlanStepSpec step = read_step(where, defaults_, find, is_finally);
    files_.locate_inputs(*step.mutable_task());
    if (!ignores_interpreter_ && defaults_.process.contains("interpreter") &&
        map_reader{where, step_keys()}.find("run"))
      ignores_interpreter_ = plan_.size();
    if (step.has_sub_plan()) read_sub_plan(map_reader{where, step_keys()}, step);
    if (step.task().has_cache() && !map_reader{where, step_keys()}.find("cache"))
      cached_by_default_.insert(step.name());
    plan_.add(step);
  }

  void check_default_interpreter() {
    if (!ignores_interpreter_) return;
    const std::size_t index = *ignores_interpreter_;
    const std::string problem =
        "'run' ignores the 'interpreter' in 'defaults'; use 'script', or set 'interpreter' only on the steps that need "
        "it";
    refuse_field(core::strict_refusal(problem, "steps[" + std::to_string(index) + "].task.payload"));
  }

  void warn_of_uncached_value() {
    const auto reader = find_spared_reader(cached_by_default_, plan_);
    if (!reader) return;
    const std::string need = "the uncached step " + reader->need;
    std::string problem = "it reuses an old result whenever ";
    if (!reader->input.empty()) {
      problem += need + " writes the same files, even if that step has changed the external input " + reader->input +
                 ", which is checked when the plan begins; if the plan writes there, set 'cache: false'";
    } else if (!reader->between.empty()) {
      problem += "step " + reader->between + " writes the same files, even if " + need +
                 " has written new data; if it reads only those files, give it 'cache: true', and otherwise add " +
                 reader->need + " to its 'needs'";
    } else {
      problem += need +
                 " prints the same text, even if that step has written new data; if that step writes data, list the "
                 "items in a separate step";
    }
    warn_of_step(reader->index, problem);
  }

  void warn_of_cached_load() {
    const auto reader = find_reader_of_cached_value(cached_by_default_, plan_);
    if (!reader) return;
    warn_of_step(reader->index, "it reads step " + reader->need +
                                    ", which has no outputs and is cached through 'defaults', so a hit repeats only "
                                    "its printed text; give that step 'cache: false' if it writes data, and otherwise "
                                    "'cache: true'");
  }

  void warn_of_step(std::size_t index, const std::string& problem) {
    const std::string place =
        depth_ == 0 ? "" : "sub-plan " + (in_place_ ? in_place_->path : std::string{file_name_}) + ": ";
    plan_.warnings().push_back(place + "step " + std::string{plan_.name(index)} + ": " + problem);
    plan_.advice().push_back(plan_.warnings().back());
  }

  /// The document of a sub-plan, whose warnings become this plan's.
  v1::PlanDocument adopt(const packed_plan& inner) {
    plan_.warnings().insert(plan_.warnings().end(), inner.warnings().begin(), inner.warnings().end());
    plan_.advice().insert(plan_.advice().end(), inner.advice().begin(), inner.advice().end());
    return inner.document();
  }

  /// What steps and parameters say beyond names and needs.
  void check_rules() {
    if (const auto checked = core::check_plan(plan_, limits); !checked) refuse_field(checked.failure());
  }

  [[nodiscard]] std::string path_at(std::size_t index) const {
    return index < first_finally_ ? path_of(index)
                                  : prefix() + "finally[" + std::to_string(index - first_finally_) + "]";
  }

  /// Names the line of a field that the rules refuse: steps[3].condition is what the file calls `if`.
  [[noreturn]] void refuse_field(error why) {
    why = core::without_own_name(std::move(why));
    std::size_t index = 0;
    if (std::sscanf(why.field.c_str(), "steps[%zu]", &index) == 1) {
      const map_reader map{{file_name_, path_at(index), find_step(index)}, step_keys()};
      refuse(find_step_key(map, why.field).value_or(map.where()), why.message);
    }
    const yaml_node root = walk([](std::size_t, const yaml_node&) {});
    const map_reader map = map_of(root_of(root));
    if (std::sscanf(why.field.c_str(), "parameters[%zu]", &index) == 1) {
      const field parameter = read_entries(map.require("params"))[index].second;
      if (!parameter.node.is_mapping()) refuse(parameter, why.message);
      refuse(find_named({parameter, parameter_keys}, parameter_field_names, why.field).value_or(parameter),
             why.message);
    }
    refuse(map.find(why.field).value_or(map.where()), why.message);
  }

  yaml_node find_step(std::size_t index) {
    yaml_node step;
    const yaml_node root = walk([&](std::size_t i, const yaml_node& seen) {
      if (i == index) step = seen;
    });
    for (const auto& [key, value] : root.entries()) {
      const bool is_finally = index >= first_finally_;
      const std::size_t at = is_finally ? index - first_finally_ : index;
      if (key.text() == (is_finally ? "finally" : "steps") && at < value.items().size()) step = value.items()[at];
    }
    return step;
  }

  static void refuse_wfformat(const field& root) {
    bool has_version = false;
    bool has_workflow = false;
    for (const auto& [key, value] : root.node.entries()) {
      has_version = has_version || key.text() == "schemaVersion";
      has_workflow = has_workflow || (key.text() == "workflow" && value.is_mapping());
    }
    if (has_version && has_workflow) refuse(root, "is a WfFormat file: import it with --from wfformat");
  }

  /// Reads up to the step once more, for the lines of its name and its needs.
  [[noreturn]] void refuse_graph(const graph_fault& fault) {
    const auto faulty = static_cast<std::size_t>(fault.step);
    const map_reader map{{file_name_, path_at(faulty), find_step(faulty)}, step_keys()};
    if (fault.need < 0) {
      field name = map.require("name");
      name.path = path_at(faulty);
      refuse(name, fault.message);
    }
    // The steps in items_of follow the written needs.
    const auto written = map.find("needs");
    const std::size_t count = !written ? 0 : written->node.is_list() ? read_items(*written).size() : 1;
    if (static_cast<std::size_t>(fault.need) >= count) refuse(map.require("items_of"), fault.message);
    const field needs = map.require("needs");
    if (!needs.node.is_list()) refuse(needs, fault.message);
    refuse(read_items(needs)[static_cast<std::size_t>(fault.need)], fault.message);
  }

  std::string_view text_;
  std::string_view file_name_;
  included_files& files_;
  std::uint32_t depth_;
  std::optional<field> in_place_;
  std::optional<field> passed_params_;  // of the step that contains this plan
  std::vector<std::size_t> calls_;      // the steps that run a file, or a plan in place
  std::uint64_t in_place_bytes_ = 0;
  std::set<std::string> cached_by_default_;
  packed_plan plan_;
  step_defaults defaults_;
  bool has_defaults_ = false;
  bool has_seen_steps_ = false;
  bool late_defaults_ = false;
  std::optional<error> refused_;                    // the first step that is
  std::optional<std::size_t> ignores_interpreter_;  // the first step with `run`, if the defaults have an interpreter
  std::size_t first_finally_ = SIZE_MAX;
};
// NOLINTEND(misc-no-recursion)

}  // namespace

result<packed_plan> read_plan_with_includes(std::string_view text, const std::string& file_name,
                                            const include_reader& read, const local_file_finder& find) {
  try {
    const auto converted = json_as_yaml(text);
    included_files files{file_name, read, find};
    packed_plan plan = plan_reader{converted ? std::string_view{*converted} : text, file_name, files, 0}.read();
    files.move_into(plan.head());
    return plan;
  } catch (const refusal& refused) {
    return refused.failure;
  }
}

result<packed_plan> read_plan(std::string_view text, const std::string& file_name) {
  return read_plan_with_includes(text, file_name, {});
}

result<packed_plan> read_plan_file(const std::string& path) { return read_plan_file(path, {}); }

result<packed_plan> read_plan_file(const std::string& path, const local_file_finder& find) {
  const include_reader beside = [folder = std::filesystem::path{path}.parent_path()](const std::string& included) {
    return read_file_text((folder / (included == "-" ? "./-" : included)).string());
  };
  return read_named_file(path, [&](std::string_view text, const std::string& file_name) {
    return read_plan_with_includes(text, file_name, beside, find);
  });
}

}  // namespace hive::plan_files
