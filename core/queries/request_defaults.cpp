#include "core/queries/request_defaults.hpp"

#include <algorithm>

#include "base/plan_flags.hpp"
#include "base/worker_features.hpp"

namespace hive::core {
namespace {

void give_fallback_attempts(v1::TaskSpec& task, std::uint32_t attempts) {
  const bool has_attempts = task.retry().max_attempts() != 0 || task.retry().fallback_attempts() != 0;
  if (attempts != 0 && !has_attempts && task.type() != "process") task.mutable_retry()->set_fallback_attempts(attempts);
}

}  // namespace

void apply_request_defaults(v1::TaskSpec& task, std::uint32_t fallback_attempts) {
  give_fallback_attempts(task, fallback_attempts);
  apply_unique_defaults(task);
  // Otherwise the worker would kill a background process that still writes an output.
  if (task.type() == "process" && !task.outputs().empty() &&
      std::ranges::count(task.worker_features(), worker_feature::background_wait) == 0)
    task.add_worker_features(std::string{worker_feature::background_wait});
}

void apply_unique_defaults(v1::TaskSpec& task) {
  if (!task.has_unique()) return;
  v1::Unique& unique = *task.mutable_unique();
  if (!unique.has_is_type_checked()) unique.set_is_type_checked(true);
  if (!unique.is_type_checked()) unique.clear_is_type_checked();
  if (unique.lasting() == v1::Unique::WAITING) unique.set_is_serial(true);
  if (!task.idempotency_key().empty()) task.set_keeps_merged_key(true);
}

void apply_start_defaults(v1::TaskSpec& start, const std::string& unique_key) {
  if (!start.has_unique()) start.mutable_unique()->set_key(unique_key);
  start.mutable_unique()->set_keeps_signals(true);
}

// NOLINTBEGIN(misc-no-recursion): the parsers bound the depth of a document
void apply_request_defaults(v1::PlanDocument& document, std::uint32_t fallback_attempts) {
  for (v1::PlanStepSpec& step : *document.mutable_steps()) apply_request_defaults(step, document, fallback_attempts);
  for (v1::NamedPlan& named : *document.mutable_sub_plans()) {
    if (named.has_document()) apply_request_defaults(*named.mutable_document(), fallback_attempts);
  }
  set_plan_flags(document);
}

void apply_request_defaults(v1::PlanStepSpec& step, const v1::PlanDocument& head, std::uint32_t fallback_attempts) {
  // Clients of release 1.4.0 set the flags, and leave the field out to say false.
  if (step.is_finally() && !step.has_fails_plan() && !head.has_guarded_steps()) step.set_fails_plan(true);
  if (!step.fails_plan()) step.clear_fails_plan();
  if (step.sub_plan().has_document())
    apply_request_defaults(*step.mutable_sub_plan()->mutable_document(), fallback_attempts);
  // A type that an expression chooses may be that of a command.
  if (!step.has_sub_plan() && !step.task().type().empty() && step.placement().type().empty())
    give_fallback_attempts(*step.mutable_task(), fallback_attempts);
}
// NOLINTEND(misc-no-recursion)

}  // namespace hive::core
