#include "core/plan_validation/sharing_warnings.hpp"

#include <map>
#include <set>

#include "core/expr/process_words.hpp"
#include "core/expr/strict_shell.hpp"
#include "core/plan_validation/result_readers.hpp"
#include "core/plan_validation/template_references.hpp"
#include "core/validation/text_rules.hpp"

namespace hive::core {
namespace {

/// The needs from which a cached command takes no file or value.
std::set<std::string> order_only_needs(const v1::PlanStepSpec& step) {
  const v1::TaskSpec& task = step.task();
  if (!task.has_cache() || step.needs().empty() || may_read_results(task)) return {};
  std::set<std::string> needs{step.needs().begin(), step.needs().end()};
  for (const std::vector<std::string>& path : template_references(task)) {
    if (path.size() > 1 && path[0] == "steps") needs.erase(path[1]);
  }
  for (const std::string& name : task.fan_out().items_of()) needs.erase(name);
  return needs;
}

}  // namespace

std::optional<error> find_shared_file(const v1::PlanStepSpec& step, const v1::PlanDocument& head) {
  const v1::TaskSpec& task = step.task();
  const bool runs_at_once = task.has_fan_out() && task.fan_out().max_parallel() != 1;
  const bool has_own_folder = head.has_guarded_steps() || !task.input_files().empty() || !task.outputs().empty();
  if (task.type() != "process" || !runs_at_once || has_own_folder) return std::nullopt;
  const auto payload = expr::read_process_payload(task.payload());
  if (!payload || !expr::to_text(payload->member("cwd")).empty()) return std::nullopt;
  const std::string path = expr::outline_shell_code(task.payload()).overwritten_file;
  if (path.empty()) return std::nullopt;
  return error{errc::invalid_argument,
               "its items share the worker's folder, so they can overwrite each other's " + in_quotes(path) +
                   "; put $HIVE_ITEM_INDEX in that name, or add 'edition: 2027' to give each item a folder",
               "task.payload"};
}

std::vector<std::string> find_unkeyed_needs(std::size_t step_count, const step_source& step_at) {
  std::map<std::string, std::string> first_dependents;  // by the name of the need
  for (std::size_t i = 0; i < step_count; ++i) {
    const v1::PlanStepSpec& step = step_at(i);
    for (const std::string& need : order_only_needs(step)) first_dependents.emplace(need, step.name());
  }
  std::vector<std::string> lines;
  for (std::size_t i = 0; i < step_count && !first_dependents.empty(); ++i) {
    const v1::PlanStepSpec& need = step_at(i);
    const v1::TaskSpec& task = need.task();
    const auto dependent = first_dependents.extract(need.name());
    if (dependent.empty() || task.type().empty() || task.has_cache() || !task.outputs().empty()) continue;
    lines.push_back("step " + dependent.mapped() + ": it can reuse an old result after the uncached step " +
                    need.name() + " has written new data; declare that data in 'outputs', or add 'edition: 2027'");
  }
  return lines;
}

}  // namespace hive::core
