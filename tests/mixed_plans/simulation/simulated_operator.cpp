#include "tests/mixed_plans/simulation/simulated_operator.hpp"

#include <array>
#include <utility>
#include <vector>

#include "core/records/record_reader.hpp"

namespace hive::test::mixed {
namespace {

bool has_ended(const v1::TaskStatus& status) { return core::views::is_final_state(status.state()); }
bool is_unfinished(const v1::TaskStatus& status) { return !has_ended(status); }
bool is_unfinished_task(const v1::TaskStatus& status) { return is_unfinished(status) && !status.is_plan_parent(); }
bool has_ended_badly(const v1::TaskStatus& status) {
  return status.state() == v1::TASK_STATE_FAILED || status.state() == v1::TASK_STATE_CANCELED;
}
bool is_outermost_plan(const v1::TaskStatus& status) { return status.is_plan_parent() && !status.is_sub_plan(); }

}  // namespace

simulated_operator::simulated_operator(world& on) : on_(on) {
  set_limit(2);
  v1::Command command;
  v1::Limit& api = *command.mutable_set_limit()->mutable_limit();
  api.set_name("api");
  api.mutable_rate()->set_count(1);
  api.mutable_rate()->set_per_ms(300);
  on_.node.require(command, "set the limit api to 1 in 300 ms");
  v1::Queue& side = *command.mutable_set_queue()->mutable_queue();
  side.set_name("side");
  side.set_max_running(2);
  side.mutable_retry()->set_max_attempts(2);
  if (on_.random.is_one_in(3)) side.set_aging_ms(minute_ms);
  on_.node.require(command, "set the queue " + side.ShortDebugString());
  for (std::uint64_t count = on_.random.below(3); count > 0; --count) define(on_.materials.definitions++);
}

bool simulated_operator::send(const std::string& name, v1::Command command, const std::string& subject) {
  command.set_by("user operator");
  const v1::Outcome outcome = on_.node.apply(std::move(command), name + " " + subject);
  const bool has_changed = is_ok(outcome.status()) && on_.node.rules().rows_written() > 0;
  if (has_changed) on_.log.count(name);
  return has_changed;
}

void simulated_operator::set_limit(std::uint32_t max_running) {
  v1::Command command;
  command.mutable_set_limit()->mutable_limit()->set_name("db");
  command.mutable_set_limit()->mutable_limit()->set_max_running(max_running);
  on_.node.require(std::move(command), "set the limit db to " + std::to_string(max_running));
}

void simulated_operator::define(std::size_t index) {
  // A definition runs only earlier ones, so there is no cycle.
  plan_materials earlier = on_.materials;
  earlier.definitions = index;
  on_.front.define(definition_name(index), random_plan_file(on_.random, earlier, 2));
}

void simulated_operator::submit() {
  dice& random = on_.random;
  if (random.is_one_in(6)) {
    const v1::TaskSpec spec = on_.task();
    on_.front.create_task(spec, "create " + describe_task(spec));
  } else if (on_.materials.definitions > 0 && random.is_one_in(4)) {
    v1::RunDefinitionRequest request;
    request.set_name(definition_name(random.below(on_.materials.definitions)));
    request.set_arguments(random_arguments(random, on_.materials));
    on_.front.run_definition(request);
  } else {
    v1::SubmitPlanFileRequest request;
    request.mutable_file()->set_text(random_plan_file(random, on_.materials, 4));
    request.set_arguments(random_arguments(random, on_.materials));
    if (random.is_one_in(10)) request.add_no_cache("*");
    if (random.is_one_in(20)) request.add_targets("s0");
    on_.front.submit(request);
    if (random.is_one_in(5)) on_.front.submit(request);  // the two compete for the same cache keys
  }
}

bool simulated_operator::control_plan(std::uint64_t plan, v1::ControlPlan::Action action) {
  static const std::array<std::string, 6> names{
      "", "pause plan", "resume plan", "cancel plan", "retry plan", "cancel plan and cleanup"};
  v1::Command command;
  command.mutable_control_plan()->set_plan_id(plan);
  command.mutable_control_plan()->set_action(action);
  return send(names.at(static_cast<std::size_t>(action)), std::move(command), id_text(plan));
}

bool simulated_operator::cancel_task(std::uint64_t task) {
  v1::Command command;
  v1::CancelTask& cancel = *command.mutable_cancel_task();
  cancel.set_task_id(task);
  cancel.set_is_immediate(on_.random.is_one_in(4));
  return send("cancel task", command, id_text(task) + (cancel.is_immediate() ? " now" : ""));
}

bool simulated_operator::retry_task(std::uint64_t task) {
  v1::Command command;
  command.mutable_retry_task()->set_task_id(task);
  return send("retry task", std::move(command), id_text(task));
}

bool simulated_operator::purge(std::uint64_t task) {
  v1::Command command;
  command.mutable_purge_task()->set_task_id(task);
  return send("purge", std::move(command), id_text(task));
}

bool simulated_operator::signal(std::uint64_t task) {
  v1::Command command;
  v1::SignalTaskRequest& request = *command.mutable_signal_task();
  request.set_task_id(task);
  request.set_name("go");
  request.set_value(on_.value(shape::any));
  if (send("signal", command, id_text(task) + " with " + excerpt(request.value()))) return true;
  request.clear_value();
  return send("signal", std::move(command), id_text(task));
}

bool simulated_operator::answer_step(std::uint64_t step) {
  const bool rejects = on_.random.is_one_in(3);
  v1::Command command;
  v1::UpdateTaskStatus& answer = *command.mutable_update_task_status();
  answer.set_task_id(step);
  answer.set_state(rejects ? v1::TASK_STATE_FAILED : v1::TASK_STATE_COMPLETED);
  answer.set_result(on_.value(shape::any));
  const std::string name = rejects ? "reject step" : "approve step";
  if (send(name, command, id_text(step) + " with " + excerpt(answer.result()))) return true;
  answer.clear_result();
  return send(name, std::move(command), id_text(step));
}

bool simulated_operator::answer_function(std::uint64_t task, const std::string& approval) {
  v1::Command command;
  v1::ApproveTaskRequest& answer = *command.mutable_approve_task();
  answer.set_task_id(task);
  answer.set_name(approval);
  answer.set_is_rejected(on_.random.is_one_in(5));
  answer.set_data(on_.value(shape::any));
  if (send("answer function", command, id_text(task) + " with " + excerpt(answer.data()))) return true;
  answer.clear_data();
  return send("answer function", std::move(command), id_text(task));
}

bool simulated_operator::set_queue_paused(bool is_paused) {
  if (std::exchange(is_queue_paused_, is_paused) == is_paused) return false;
  v1::Command command;
  command.mutable_pause_queue()->set_name("side");
  command.mutable_pause_queue()->set_is_paused(is_paused);
  return send(is_paused ? "pause queue" : "resume queue", std::move(command), "side");
}

bool simulated_operator::set_label_held(bool is_held) {
  if (std::exchange(is_label_held_, is_held) == is_held) return false;
  v1::Command command;
  command.mutable_hold_tasks()->set_name("label:team=web");
  command.mutable_hold_tasks()->set_is_held(is_held);
  return send(is_held ? "hold" : "release", std::move(command), "label:team=web");
}

bool simulated_operator::lift_limits() {
  if (std::exchange(are_limits_lifted_, true)) return false;
  set_limit(0);
  return true;
}

void simulated_operator::drop_cache() {
  v1::Command command;
  command.mutable_change_files()->mutable_drop_cache()->set_all(true);
  send("drop cache", std::move(command), "entries");
}

void simulated_operator::delete_definitions() {
  while (on_.materials.definitions > 0) {
    v1::Command command;
    command.mutable_delete_definition()->set_name(definition_name(--on_.materials.definitions));
    send("delete definition", command, command.delete_definition().name());
  }
}

void simulated_operator::rerun_plan(std::uint64_t plan) {
  if (reruns_left_ == 0) return;
  dice& random = on_.random;
  v1::RerunPlanRequest request;
  request.set_plan_id(plan);
  const std::uint64_t mode = random.below(6);
  const std::string step = random.text({"s0", "s1"});
  if (mode == 0) request.set_all(true);
  if (mode == 1) request.add_from_steps(step);
  if (mode == 2) request.add_only_steps(step);
  if (mode > 2) request.set_failed(true);
  if (random.is_one_in(4)) request.set_arguments(random_arguments(random, on_.materials));
  if (random.is_one_in(6)) {
    const std::string text = random_plan_file(random, on_.materials, 3);
    on_.node.note("the next rerun replaces its plan with:\n" + text);
    *request.mutable_document() = on_.front.read(text);
  }
  if (!on_.front.rerun(request)) return;
  --reruns_left_;
  on_.log.count("rerun plan");
}

void simulated_operator::resolve(std::uint64_t task) {
  const v1::TaskStatus status = core::views::read_status(on_.node.tables(), task).value();
  const auto step = core::views::read_step(on_.node.tables(), status.plan_id(), status.step_index());
  const bool is_of_plan = step && (!status.has_journal() || on_.random.is_one_in(2));
  v1::Command command;
  v1::ResolveStepRequest& request = *command.mutable_resolve_step();
  request.set_task_id(is_of_plan ? status.plan_id() : task);
  request.set_step(is_of_plan ? step->name() : "work");
  request.set_result(on_.random.text({"null", "[1, 2]", R"({"a": "b"})"}));
  send("resolve step", command, id_text(request.task_id()) + " " + request.step() + " as " + request.result());
}

void simulated_operator::change_in_bulk() {
  v1::Command command;
  v1::BulkChange& change = *command.mutable_start_bulk_change()->mutable_change();
  change.set_action(
      on_.random.one_of({v1::BulkChange::ACTION_CANCEL, v1::BulkChange::ACTION_RETRY, v1::BulkChange::ACTION_PURGE}));
  change.mutable_filter()->set_type(on_.random.text({"plan", "function", "file"}));
  send("change in bulk", command, change.ShortDebugString());
}

void simulated_operator::with_task(const task_filter& filter, const task_action& act) {
  const bool takes_any = on_.random.is_one_in(10);
  std::vector<std::uint64_t> ids;
  for (const auto& [id, status] : on_.node.tasks()) {
    if (!takes_any && !filter(status)) continue;
    if (core::views::read_spec_without_payload(on_.node.tables(), id).value().type() != canary_type) ids.push_back(id);
  }
  if (!ids.empty()) act(on_.random.element_of(ids));
}

void simulated_operator::interfere_with_plan() {
  dice& random = on_.random;
  const auto control = [this](v1::ControlPlan::Action action) {
    return [this, action](std::uint64_t plan) { control_plan(plan, action); };
  };
  const auto is_running = [](const v1::TaskStatus& one) { return one.is_plan_parent() && is_unfinished(one); };
  if (random.wants("pause", 6)) {
    with_task(is_running, control(v1::ControlPlan::ACTION_PAUSE));
  } else if (random.is_one_in(5)) {
    with_task(is_running, control(v1::ControlPlan::ACTION_RESUME));
  } else if (random.wants("cancel plan", 8)) {
    with_task([](const auto& one) { return is_outermost_plan(one) && is_unfinished(one); },
              control(random.is_one_in(3) ? v1::ControlPlan::ACTION_CANCEL_ALL : v1::ControlPlan::ACTION_CANCEL));
  } else if (random.is_one_in(2)) {
    with_task([](const auto& one) { return is_outermost_plan(one) && has_ended_badly(one); },
              control(v1::ControlPlan::ACTION_RETRY));
  } else {
    with_task([](const auto& one) { return one.is_plan_parent() && has_ended(one); },
              [this](std::uint64_t plan) { rerun_plan(plan); });
  }
}

void simulated_operator::interfere_with_task() {
  dice& random = on_.random;
  v1::Command command;
  if (random.wants("cancel task", 5)) {
    with_task(is_unfinished, [this](std::uint64_t task) { cancel_task(task); });
  } else if (random.wants("purge", 4)) {
    with_task([](const auto& one) { return has_ended(one) && one.plan_id() == 0; },
              [this](std::uint64_t task) { purge(task); });
  } else if (random.wants("move", 8)) {
    with_task(is_unfinished_task, [&](std::uint64_t task) {
      command.mutable_move_task()->set_task_id(task);
      command.mutable_move_task()->set_queue("side");
      command.mutable_move_task()->set_priority(1);
      send("move task", command, id_text(task) + " to the queue side, with priority 1");
    });
  } else if (random.wants("update", 5)) {
    with_task(is_unfinished_task, [&](std::uint64_t task) {
      v1::UpdateTaskStatus& update = *command.mutable_update_task_status();
      update.set_state(random.one_of({v1::TASK_STATE_COMPLETED, v1::TASK_STATE_FAILED, v1::TASK_STATE_QUEUED}));
      update.set_force(random.is_one_in(2));
      const std::string fields = update.ShortDebugString();
      update.set_task_id(task);
      send("update task", command, id_text(task) + " with " + fields);
    });
  } else if (random.wants("resolve", 3)) {
    with_task([](const auto& one) { return one.state() == v1::TASK_STATE_FAILED && !one.is_plan_parent(); },
              [this](std::uint64_t task) { resolve(task); });
  } else if (reruns_left_ > 0 && random.is_one_in(2)) {
    const auto is_single = [](const auto& one) { return one.plan_id() == 0 && one.array_id() == 0; };
    with_task([&](const auto& one) { return has_ended(one) && one.has_journal() && is_single(one); },
              [&](std::uint64_t task) {
                command.mutable_rerun_task()->set_task_id(task);
                command.mutable_rerun_task()->set_from(random.text({"", "", "step:work#1", "call:work#1"}));
                if (send("rerun function", command, id_text(task) + " from " + command.rerun_task().from()))
                  --reruns_left_;
              });
  } else {
    with_task([](const auto& one) { return has_ended_badly(one) && !one.is_plan_parent(); },
              [this](std::uint64_t task) { retry_task(task); });
  }
}

void simulated_operator::answer_something() {
  const std::uint64_t choice = on_.random.below(3);
  if (choice == 0) {
    with_task([](const auto& one) { return one.reason() == v1::REASON_WAITS_FOR_APPROVAL; },
              [this](std::uint64_t step) { answer_step(step); });
  } else if (choice == 1) {
    with_task([](const auto& one) { return one.journal().open_approvals() > 0; },
              [this](std::uint64_t task) { answer_function(task, {}); });
  } else {
    with_task(
        [](const auto& one) {
          return is_unfinished(one) &&
                 (one.is_plan_parent() || one.has_journal() || one.reason() == v1::REASON_WAITS_FOR_SIGNAL);
        },
        [this](std::uint64_t task) { signal(task); });
  }
}

void simulated_operator::change_settings() {
  dice& random = on_.random;
  const std::uint64_t choice = random.below(6);
  if (choice == 0) set_queue_paused(!is_queue_paused_);
  if (choice == 1) set_label_held(!is_label_held_);
  if (choice == 2) set_limit(random.one_of({2U, 3U}));
  if (choice == 3) drop_cache();
  if (choice == 4 && on_.materials.definitions > 0) define(random.below(on_.materials.definitions));
  if (choice == 5) change_in_bulk();
}

void simulated_operator::interfere() {
  const std::uint64_t choice = on_.random.below(10);
  if (choice < 3) return interfere_with_plan();
  if (choice < 7) return interfere_with_task();
  if (choice < 9) return answer_something();
  change_settings();
}

}  // namespace hive::test::mixed
