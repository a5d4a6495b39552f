#include "client/plan.hpp"

#include <atomic>
#include <set>
#include <unordered_set>
#include <utility>

#include "base/markers.hpp"
#include "base/plan_flags.hpp"
#include "client/app/app_state.hpp"
#include "client/app/task_spec.hpp"
#include "client/client.hpp"
#include "client/session/app_attempt.hpp"

namespace hive {
namespace {

std::atomic<std::uint64_t> plans_begun{0};

}  // namespace

struct plan::draft {
  const std::uint64_t serial = ++plans_begun;
  v1::PlanDocument document;
  std::unordered_set<std::string> names;
};

plan::plan(const plan_settings& settings) : draft_(std::make_unique<draft>()) {
  v1::PlanDocument& document = draft_->document;
  document.set_name(settings.name);
  if (settings.continues_after_failure) document.set_failure_policy(v1::FAILURE_POLICY_CONTINUE);
  document.set_deadline_ms(settings.deadline.count());
  document.set_max_parallel(settings.max_parallel);
  // A node of release 1.4.0 does not set these itself.
  set_plan_flags(document);
}

plan::~plan() = default;
plan::plan(plan&& other) noexcept = default;
plan& plan::operator=(plan&& other) noexcept = default;

void plan::check_usable() const {
  if (!draft_) throw_call_error({errc::failed_precondition, "this plan has been moved from", {}});
}

void plan::check_own(const any_step& step, const char* field) const {
  if (step.owner_ == draft_->serial) return;
  throw_call_error({errc::invalid_argument, "the step '" + step.name() + "' belongs to another plan", field});
}

any_step plan::append(std::string name, const plan_step_options& options, const detail::declared& called,
                      std::string payload, const std::vector<any_step>& used) {
  check_usable();
  if (draft_->names.contains(name))
    throw_call_error({errc::invalid_argument, "the plan already has a step named '" + name + "'", "name"});
  v1::TaskAssignment listed;
  listed.mutable_spec()->set_payload(payload);
  list_markers(payload, listed);
  if (std::cmp_greater(listed.marker_offsets_size(), used.size()))
    throw bad_value{"payload", "has a key hive_result_of, hive_values_of or hive_item, which a plan would replace"};
  v1::PlanStepSpec step;
  step.set_name(name);
  std::set<std::string_view> needed;
  for (const std::vector<any_step>* steps : {&used, &options.needs}) {
    for (const any_step& earlier : *steps) {
      check_own(earlier, "needs");
      if (needed.insert(earlier.name()).second) step.add_needs(earlier.name());
    }
  }
  *step.mutable_task() = detail::make_spec(called, std::move(payload), options.task).value();
  step.mutable_task()->clear_retention();
  *draft_->document.add_steps() = std::move(step);
  draft_->names.insert(name);
  return {draft_->serial, std::move(name)};
}

std::uint64_t plan::submit(detail::app_state& state, const any_step& result, std::string idempotency_key) const {
  check_usable();
  check_own(result, "result");
  detail::throw_if_failed(state.check_usable());
  handler_scope::check_outside_workflow("a plan");
  v1::PlanDocument document = draft_->document;
  document.set_result("steps[" + encode(result.name(), "name") + "].json");
  const auto created =
      async_client{state.connection}.submit_plan(std::move(document), {{}, std::move(idempotency_key)}).get().value();
  for (const std::string& warning : created.warnings()) state.log_warning(created.plan_id(), warning);
  return created.plan_id();
}

}  // namespace hive
