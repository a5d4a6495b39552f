#include "core/requests/plan_parent_spec.hpp"

#include <algorithm>
#include <string>

#include "base/wording.hpp"
#include "core/admission/admission.hpp"
#include "core/admission/signature_budget.hpp"
#include "core/records/record_reader.hpp"
#include "core/tasks/inherited_time.hpp"
#include "core/validation/scoped_steps.hpp"
#include "core/validation/spec_rules.hpp"
#include "core/validation/text_rules.hpp"

namespace hive::core {
namespace {

/// Moves out what came with limits, queues and schedules.
v1::TaskSpec take_newer_fields(v1::TaskSpec& spec) {
  v1::TaskSpec taken;
  taken.mutable_limits()->Swap(spec.mutable_limits());
  taken.set_queue(spec.queue());
  spec.clear_queue();
  if (spec.has_fairness()) taken.mutable_fairness()->Swap(spec.mutable_fairness());
  if (spec.has_unique()) taken.mutable_unique()->Swap(spec.mutable_unique());
  if (spec.has_made_for()) taken.mutable_made_for()->Swap(spec.mutable_made_for());
  spec.clear_fairness();
  spec.clear_unique();
  spec.clear_made_for();
  return taken;
}

}  // namespace

result<v1::TaskSpec> plan_parent_spec(const context& on, const v1::BeginPlan& command) {
  v1::TaskSpec spec = command.parent_spec();
  if (spec.type().empty()) spec.set_type(std::string{plan_task_type});
  if (spec.title().empty()) spec.set_title(command.document().name());
  if (on.has_level_19()) *spec.mutable_limits() = command.document().limits();
  for (const v1::Label& label : command.document().labels()) {
    const auto& own = command.parent_spec().labels();
    if (std::none_of(own.begin(), own.end(), [&](const v1::Label& one) { return one.key() == label.key(); }))
      *spec.add_labels() = label;
  }
  // What these rules do not know yet is kept as it came, as programs keep it that know it less.
  const v1::TaskSpec later = on.has_level_19() ? v1::TaskSpec{} : take_newer_fields(spec);
  if (auto normal = normalize_spec(spec, on.state.limits, "parent_spec."); !normal) return normal.failure();
  if (!spec.idempotency_key().empty()) {
    return invalid("parent_spec.idempotency_key",
                   reworded("set the idempotency key on the plan, not on its parent task",
                            "give the plan the key, not its parent"));
  }
  if (spec.not_before_unix_ms() != 0)
    return invalid("parent_spec.not_before_unix_ms",
                   reworded("a plan cannot be delayed; add a wait step or use a schedule", "a plan starts at once"));
  if (spec.delay_ms() != 0)
    return invalid("parent_spec.delay_ms",
                   reworded("a plan cannot be delayed; add a wait step or use a schedule", "a plan starts at once"));
  if (!command.parent_spec().limits().empty() || spec.has_fairness())
    return invalid("parent_spec.limits",
                   reworded("set limits in the plan document or on its steps, not on its parent task",
                            "a plan runs nothing itself: name them in the document, or let its steps ask"));
  if (spec.unique().lasting() == v1::Unique::WAITING)
    return invalid("parent_spec.unique.lasting",
                   reworded("must be active or always for a plan", "a plan does not wait: active or always"));
  if (spec.unique().on_conflict() == v1::Unique::REPLACE)
    return invalid("parent_spec.unique.on_conflict",
                   reworded("must be return, reject or restart for a plan",
                            "a plan that runs is not replaced: return, reject or restart"));
  if (auto wrong = check_asks(on, spec, "document.")) return *wrong;
  if (auto full = check_signature(on, spec)) return *full;
  spec.MergeFrom(later);
  if (command.rerun_of_plan_id() != 0 && on.has(feature::lineage_keys)) {
    const auto earlier = views::read_spec_without_payload(on.tables, command.rerun_of_plan_id());
    if (earlier && earlier->has_made_for()) *spec.mutable_made_for() = inherited_time(earlier->made_for());
  }
  if (on.made_for != nullptr) *spec.mutable_made_for() = *on.made_for;
  return spec;
}

}  // namespace hive::core
