#include "core/admission/useless_calls.hpp"

#include <algorithm>

#include "base/worker_features.hpp"
#include "core/validation/text_rules.hpp"

namespace hive::core {
namespace {

bool names_task_type(const v1::WorkerSpec& worker, std::string_view type) {
  return std::ranges::find(worker.task_types(), type) != worker.task_types().end();
}

}  // namespace

std::optional<error> refuse_useless_call(const context& on, std::string_view type, const std::string& why) {
  const std::string_view asks =
      on.has(feature::strict_calls) ? worker_feature::declared_workflows : worker_feature::strict_calls;
  const auto is_strict = [type, asks](const auto& one) {
    const v1::WorkerSpec& worker = one.second.record.spec();
    return has_worker_feature(worker, asks) && names_task_type(worker, type);
  };
  if (why.empty() || std::ranges::none_of(on.state.workers, is_strict)) return std::nullopt;
  return error{errc::failed_precondition, why, {}};
}

std::string describe_unread_signal(const context& on, std::string_view type) {
  bool has_worker = false;
  for (const auto& [id, entry] : on.state.workers) {
    const v1::WorkerSpec& worker = entry.record.spec();
    if (worker.task_types().empty()) return {};  // it takes any type
    if (!names_task_type(worker, type)) continue;
    const bool is_workflow =
        std::ranges::find(worker.workflows(), type, &v1::WorkflowType::type) != worker.workflows().end();
    if (is_workflow || !has_worker_feature(worker, worker_feature::declared_workflows)) return {};
    has_worker = true;
  }
  if (!has_worker) return {};
  return "the task will not read the signal, because " + in_quotes(type) +
         " is not a workflow; cancel the task to stop it, or make it a workflow";
}

}  // namespace hive::core
