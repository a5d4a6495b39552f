#include "core/listing/scope_view.hpp"

#include <algorithm>
#include <string>

#include "base/task_scope.hpp"
#include "core/records/definition_rows.hpp"
#include "core/records/record_reader.hpp"
#include "core/validation/scoped_steps.hpp"
#include "core/validation/text_rules.hpp"
#include "hive/v1/array.pb.h"

namespace hive::core {

bool scope_view::has_plan(std::uint64_t id) {
  const auto [known, is_new] = plans_.try_emplace(id, false);
  if (!is_new) return known->second;
  const auto plan = views::read_plan(tables_, id);
  return known->second = plan && plan->has_scope() && includes(scope_, plan->scope());
}

bool scope_view::has_signature(std::uint32_t id, bool is_step) {
  const auto [known, is_new] = signatures_.try_emplace({id, is_step}, false);
  if (!is_new) return known->second;
  const auto signature = views::read_signature(tables_, id);
  return known->second = signature && covers(scope_, signature->type(), signature->queue()) &&
                         !(is_step && is_built_in_step_type(signature->type()));
}

bool scope_view::is_placed(const v1::TaskStatus& status) const {
  const bool is_item = views::is_item(status);
  if (is_item ? status.attempt() != 0 || status.state() == v1::TASK_STATE_QUEUED : !status.has_rules()) return true;
  const auto step = views::read_step(tables_, status.plan_id(), status.step_index());
  if (!step) return false;
  if (step->placement().type().empty() && step->placement().queue().empty()) return true;
  return !is_item && !status.is_array() && step->has_made_from();
}

bool scope_view::has_task(std::uint64_t id, const v1::TaskStatus& status) {
  if (status.is_plan_parent()) return has_plan(id);
  if (status.plan_id() == 0) return has_signature(status.signature_id(), /*is_step=*/false);
  return has_plan(status.plan_id()) || (has_signature(status.signature_id(), /*is_step=*/true) && is_placed(status));
}

bool scope_view::has_task(std::uint64_t id) {
  const auto status = views::read_status(tables_, id);
  return status && has_task(id, *status);
}

bool scope_view::owns_task(std::uint64_t id, const v1::TaskStatus& status) {
  return status.plan_id() != 0 && !status.is_plan_parent() ? has_plan(status.plan_id()) : has_task(id, status);
}

bool scope_view::has_schedule(const v1::Schedule& schedule) const {
  const v1::ScheduleSpec& spec = schedule.spec();
  if (spec.has_task()) return covers(scope_, spec.task().type(), spec.task().queue());
  if (schedule.status().has_scope() && includes(scope_, schedule.status().scope())) return true;
  if (!spec.has_plan()) return false;  // a definition can change at any time
  const auto work = views::read_record<v1::ScheduledWork>(tables_, table::schedule_work, key{}.u64(schedule.id()));
  if (!work || !has_fixed_places(work->create_plan()) || check_plan_scope(scope_, work->create_plan())) return false;
  return std::ranges::any_of(work->create_plan().steps(),
                             [](const v1::PlannedStep& one) { return runs_on_worker(one.step(), one.task()); });
}

bool scope_view::has_schedule(std::uint64_t id) const {
  const auto schedule = views::read_record<v1::Schedule>(tables_, table::schedule, key{}.u64(id));
  return schedule && has_schedule(*schedule);
}

bool scope_view::has_task_event(const v1::TaskEvent& event) {
  if (const auto status = views::read_status(tables_, event.task_id())) return has_task(event.task_id(), *status);
  // The task has been purged. Whoever publishes an event chooses its type, so that proves nothing.
  return !event.is_published() && covers(scope_, event.type(), event.queue()) && event.type() != plan_task_type &&
         !is_built_in_step_type(event.type());
}

bool scope_view::has_event(const v1::Event& event) {
  if (event.has_task()) return has_task_event(event.task());
  if (event.has_workflow()) return has_plan(event.workflow().plan_id());
  return event.has_schedule() && has_schedule(event.schedule().schedule_id());
}

std::optional<error> scope_view::check_plan(std::uint64_t id, const char* field) {
  if (has_plan(id) || !tables_.get(table::plan, key{}.u64(id))) return std::nullopt;
  return outside_scope(scope_, "plan " + to_string(plan_id{id}), field);
}

std::optional<error> scope_view::check_task(std::uint64_t id, const char* field) {
  const auto status = views::read_status(tables_, id);
  if (!status || has_task(id, *status)) return std::nullopt;
  return outside_scope(scope_, "task " + to_string(task_id{id}), field);
}

std::optional<error> scope_view::check_own_task(std::uint64_t id, const char* field) {
  const auto status = views::read_status(tables_, id);
  if (!status || owns_task(id, *status)) return std::nullopt;
  return outside_scope(scope_, (has_task(id, *status) ? "the plan of task " : "task ") + to_string(task_id{id}), field);
}

std::optional<error> scope_view::check_schedule(std::string_view name, const char* field) const {
  if (name.empty() || name.size() > scope_name_bytes_max) return std::nullopt;
  const auto id = tables_.get(table::schedule_name, name);
  if (!id || has_schedule(read_u64(*id, 0))) return std::nullopt;
  return outside_scope(scope_, "the schedule " + in_quotes(name), field);
}

std::optional<error> check_schedule_scope(const table_reader& tables, const v1::TaskScope& scope,
                                          const v1::SetSchedule& command) {
  const v1::ScheduleSpec& spec = command.spec();
  if (spec.has_task()) return check_in_scope(scope, spec.task().type(), spec.task().queue(), "spec.task.");
  if (spec.has_plan()) return check_plan_scope(scope, command.plan());
  const auto stored = read_definition(tables, spec.definition().name(), spec.definition().version());
  return stored ? check_plan_scope(scope, stored->create_plan()) : std::nullopt;
}

std::optional<error> check_key_holder(const table_reader& tables, const v1::TaskScope* scope, std::uint64_t holder,
                                      std::string_view name, const char* field) {
  if (scope == nullptr || scope_view{tables, *scope}.has_task(holder)) return std::nullopt;
  return error{errc::already_exists, "the key " + in_quotes(name) + " is in use outside your scope; choose another key",
               field};
}

std::optional<error> check_own_worker(const table_reader& tables, const v1::Caller& caller, std::uint64_t id) {
  const auto worker = views::read_worker(tables, id);
  if (!worker || is_own_worker(caller, *worker)) return std::nullopt;
  return error{errc::permission_denied, "this worker was not registered by " + caller.name(), "worker_id"};
}

std::optional<v1::TaskScope> find_enclosing_scope(const table_reader& tables, v1::TaskStatus status) {
  // A parent is older than its child, and nested at most 64 deep.
  while (status.plan_id() == 0) {
    std::uint64_t above = status.parent().task_id();
    if (views::is_item(status)) {
      const auto array = views::read_record<v1::Array>(tables, table::array, key{}.u64(status.array_id()));
      above = array ? array->task_id() : 0;
    }
    auto next = above != 0 ? views::read_status(tables, above) : std::nullopt;
    if (!next) return std::nullopt;
    status = *std::move(next);
  }
  const auto plan = views::read_plan(tables, status.plan_id());
  return plan && plan->has_scope() ? std::optional{plan->scope()} : std::nullopt;
}

}  // namespace hive::core
