#include "core/requests/plan_parent_spec.hpp"

#include <algorithm>
#include <string>

#include "core/admission/admission.hpp"
#include "core/admission/signature_budget.hpp"
#include "core/records/record_reader.hpp"
#include "core/tasks/inherited_time.hpp"
#include "core/validation/scoped_steps.hpp"
#include "core/validation/spec_rules.hpp"
#include "core/validation/text_rules.hpp"

namespace hive::core {

result<v1::TaskSpec> plan_parent_spec(const context& on, const v1::BeginPlan& command) {
  v1::TaskSpec spec = command.parent_spec();
  if (spec.type().empty()) spec.set_type(std::string{plan_task_type});
  if (spec.title().empty()) spec.set_title(command.document().name());
  *spec.mutable_limits() = command.document().limits();
  for (const v1::Label& label : command.document().labels()) {
    const auto& own = command.parent_spec().labels();
    if (std::none_of(own.begin(), own.end(), [&](const v1::Label& one) { return one.key() == label.key(); }))
      *spec.add_labels() = label;
  }
  if (auto normal = normalize_spec(spec, on.state.limits, "parent_spec."); !normal) return normal.failure();
  if (!spec.idempotency_key().empty()) {
    return invalid("parent_spec.idempotency_key", "set the idempotency key on the plan, not on its parent task");
  }
  if (spec.not_before_unix_ms() != 0)
    return invalid("parent_spec.not_before_unix_ms", "a plan cannot be delayed; add a wait step or use a schedule");
  if (spec.delay_ms() != 0)
    return invalid("parent_spec.delay_ms", "a plan cannot be delayed; add a wait step or use a schedule");
  if (!command.parent_spec().limits().empty() || spec.has_fairness())
    return invalid("parent_spec.limits", "set limits in the plan document or on its steps, not on its parent task");
  if (spec.unique().lasting() == v1::Unique::WAITING)
    return invalid("parent_spec.unique.lasting", "must be active or always for a plan");
  if (spec.unique().on_conflict() == v1::Unique::REPLACE)
    return invalid("parent_spec.unique.on_conflict", "must be return, reject or restart for a plan");
  if (auto wrong = check_asks(on, spec, "document.")) return *wrong;
  if (auto full = check_signature(on, spec)) return *full;
  if (command.rerun_of_plan_id() != 0) {
    const auto earlier = views::read_spec_without_payload(on.tables, command.rerun_of_plan_id());
    if (earlier && earlier->has_made_for()) *spec.mutable_made_for() = inherited_time(earlier->made_for());
  }
  if (on.made_for != nullptr) *spec.mutable_made_for() = *on.made_for;
  return spec;
}

}  // namespace hive::core
