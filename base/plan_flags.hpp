#pragma once

#include <string_view>

// Releases before 2.0 chose a plan's rules by four flags. Every new plan has them all, so a stored plan without
// `has_guarded_inputs` is an old one. Each argument is a v1::PlanDocument or a v1::PlanSpec.
namespace hive {

/// The conversion gives this label to what could give another result today. It holds such a plan, and a node refuses
/// such a document, so that a program which reads one and stores it again cannot change its meaning unnoticed.
inline constexpr std::string_view old_label_key = "hive.rules";
inline constexpr std::string_view old_label_value = "old";

template <class Plan>
void set_plan_flags(Plan& plan) {
  plan.set_is_strict(true);
  plan.set_has_guarded_steps(true);
  plan.set_has_hermetic_cache(true);
  plan.set_has_guarded_inputs(true);
}

template <class From, class To>
void copy_plan_flags(const From& from, To& to) {
  to.set_is_strict(from.is_strict());
  to.set_has_guarded_steps(from.has_guarded_steps());
  to.set_has_hermetic_cache(from.has_hermetic_cache());
  to.set_has_guarded_inputs(from.has_guarded_inputs());
}

/// For a v1::PreparedPlan. One without steps is a definition that is looked up later.
template <class Prepared>
bool is_old_document(const Prepared& document) {
  return document.step_count() != 0 && !document.head().has_guarded_inputs();
}

}  // namespace hive
