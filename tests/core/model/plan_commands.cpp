// The commands about plans that command_generator makes.
#include <algorithm>

#include "base/plan_flags.hpp"
#include "tests/core/model/command_generator.hpp"

namespace hive::test {

v1::PlannedStep command_generator::some_step(std::uint32_t index) {
  v1::PlannedStep planned;
  planned.mutable_step()->set_name("step" + std::to_string(index));
  planned.mutable_step()->set_position(index);
  for (std::uint32_t need = 0; need < index; ++need) {
    if (random_.is_one_in(2)) planned.mutable_step()->add_needs(need);
  }
  *planned.mutable_task() = some_spec();
  if (has_step_timers_) {
    auto& timeouts = *planned.mutable_task()->mutable_timeouts();
    if (random_.is_one_in(8)) timeouts.set_queue_ms(1 + static_cast<std::int64_t>(random_.below(2000)));
    if (random_.is_one_in(8)) timeouts.set_run_ms(1 + static_cast<std::int64_t>(random_.below(2000)));
    if (random_.is_one_in(8)) timeouts.set_total_ms(1 + static_cast<std::int64_t>(random_.below(5000)));
  }
  if (random_.is_one_in(100)) planned.mutable_task()->clear_type();
  if (random_.is_one_in(100)) planned.mutable_step()->add_needs(index);
  if (random_.is_one_in(100)) planned.mutable_step()->set_name("step0");
  return planned;
}

void command_generator::fill_begin(v1::BeginPlan& command) {
  set_plan_flags(*command.mutable_document());
  if (random_.is_one_in(3)) {
    command.set_parent_task_id(some_task());
  } else {
    command.mutable_parent_spec()->set_type("plan");
    if (has_step_timers_ && random_.is_one_in(8)) {
      command.mutable_parent_spec()->mutable_timeouts()->set_total_ms(1 +
                                                                      static_cast<std::int64_t>(random_.below(5000)));
    }
  }
  if (random_.is_one_in(2)) command.mutable_document()->set_failure_policy(v1::FAILURE_POLICY_CONTINUE);
  if (has_step_timers_ && random_.is_one_in(8)) {
    command.mutable_document()->set_deadline_ms(1 + static_cast<std::int64_t>(random_.below(5000)));
  }
  if (random_.is_one_in(6)) {
    command.set_idempotency_key("plan" + std::to_string(random_.below(2)));
    command.set_content_hash(random_.below(3));
  }
}

void command_generator::fill_create_plan(v1::CreatePlan& command) {
  fill_begin(*command.mutable_begin());
  const auto count = static_cast<std::uint32_t>(1 + random_.below(5));
  std::uint64_t edges = 0;
  for (std::uint32_t index = 0; index < count; ++index) {
    *command.add_steps() = some_step(index);
    edges += static_cast<std::uint64_t>(command.steps(static_cast<int>(index)).step().needs_size());
  }
  command.mutable_begin()->set_step_count(count);
  command.mutable_begin()->set_edge_count(edges);
  if (random_.is_one_in(40)) command.mutable_begin()->set_step_count(static_cast<std::uint32_t>(random_.below(4)));
  if (random_.is_one_in(40)) command.mutable_begin()->set_edge_count(random_.below(3));
}

void command_generator::fill_append(v1::AppendSteps& command) {
  const auto id = some_plan();
  command.set_plan_id(id);
  const auto plan = model_.plans().find(id);
  if (plan == model_.plans().end()) return;
  auto arrived = static_cast<std::uint32_t>(plan->second.arrived.size());
  command.set_first_index(random_.is_one_in(15) ? arrived + 1 : arrived);
  const auto count = random_.below(4);
  for (std::uint64_t i = 0; i < count && arrived < plan->second.step_count; ++i) {
    auto step = some_step(arrived++);
    // A staged plan was begun as a chain: so many edges were promised.
    step.mutable_step()->clear_needs();
    if (arrived > 1) step.mutable_step()->add_needs(arrived - 2);
    *command.add_steps() = step;
  }
}

void command_generator::fill_plan_command(v1::Command& command) {
  switch (random_.below(10)) {
    case 0:
    case 1:
    case 2:
      fill_create_plan(*command.mutable_create_plan());
      break;
    case 3: {
      auto& begin = *command.mutable_begin_plan();
      fill_begin(begin);
      begin.set_step_count(static_cast<std::uint32_t>(random_.below(4)));
      begin.set_edge_count(begin.step_count() == 0 ? 0 : begin.step_count() - 1);
      break;
    }
    case 4:
    case 5:
      fill_append(*command.mutable_append_steps());
      break;
    case 6:
      command.mutable_commit_plan()->set_plan_id(some_plan());
      break;
    case 7:
      if (random_.is_one_in(3)) {
        command.mutable_drop_plan()->set_plan_id(some_plan());
        break;
      }
      [[fallthrough]];
    default: {
      auto& control = *command.mutable_control_plan();
      control.set_plan_id(some_plan());
      constexpr int actions = v1::ControlPlan::ACTION_RETRY + 1;  // those that the model knows
      control.set_action(static_cast<v1::ControlPlan::Action>(
          random_.is_one_in(30) ? 0 : 1 + random_.below(static_cast<std::uint64_t>(actions) - 1)));
      const auto plan = model_.plans().find(control.plan_id());
      const bool can_be_retried = plan != model_.plans().end() && (plan->second.state == v1::PLAN_STATE_FAILED ||
                                                                   plan->second.state == v1::PLAN_STATE_CANCELED);
      if (can_be_retried && !random_.is_one_in(3)) control.set_action(v1::ControlPlan::ACTION_RETRY);
      control.set_message("by hand");
      break;
    }
  }
}

}  // namespace hive::test
