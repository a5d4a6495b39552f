#pragma once

#include <cstdint>
#include <optional>

#include "tests/core/model/random_source.hpp"
#include "tests/core/model/task_model.hpp"

namespace hive::test {

/// Makes up commands that mostly mean something in the model's present state, and sometimes do not: unknown ids, stale
/// attempts and sessions, malformed fields, times that go back.
class command_generator {
 public:
  /// `has_step_timers`: steps and plans may have timeouts and deadlines. `has_limits`: there are limits and queues.
  command_generator(random_source& random, const task_model& model, bool has_step_timers, bool has_limits)
      : random_(random),
        model_(model),
        has_step_timers_(has_step_timers),
        has_limits_(has_limits),
        is_about_one_plan_(random.is_one_in(3)),
        has_resources_(has_step_timers && has_limits && !is_about_one_plan_ && random.is_one_in(2)) {}

  v1::Command next();
  /// Mostly commands about durable functions, and otherwise next().
  v1::Command next_with_journals();
  /// The same, with functions that meet bugs and outages, and keep their limits.
  v1::Command next_with_workflows();
  /// The same, with signals that start tasks, requests, published state, streams and cached journals.
  v1::Command next_with_messages();

 private:
  v1::Command next_of_plan();
  v1::Command next_of_workflows();
  void make_persistent(v1::Command& command);
  v1::Command next_of_messages();
  std::optional<v1::Command> next_of_resources();
  void ask_for_resources(v1::TaskSpec& spec);
  void offer_resources(v1::WorkerSpec& spec);
  std::uint64_t some_task();
  std::uint64_t some_held_task();
  std::uint64_t some_worker();
  std::uint64_t some_plan();
  v1::TaskSpec some_spec();
  v1::PlannedStep some_step(std::uint32_t index);
  void fill_create(v1::CreateTask& command);
  void fill_update(v1::UpdateTaskStatus& command);
  void fill_report(v1::Command& command);
  void fill_register(v1::RegisterWorker& command);
  void fill_reclaim(v1::ReclaimLeases& command);
  void fill_offer(v1::OfferSlots& command);
  void fill_begin(v1::BeginPlan& command);
  void fill_create_plan(v1::CreatePlan& command);
  void fill_append(v1::AppendSteps& command);
  void fill_plan_command(v1::Command& command);
  void fill_worker_command(v1::Command& command);
  void ask_for_limits(v1::TaskSpec& spec);
  v1::Rate some_rate();
  void fill_limit_command(v1::Command& command);
  void fill_task_command(v1::Command& command);
  std::uint64_t some_task_that(bool (*is_accepted)(const model_task&));
  void fill_call(v1::Command& command);
  void fill_journal_report(v1::Command& command, std::uint64_t id);
  void fill_journal_request(v1::Command& command);
  void describe_code(v1::WorkerSpec& spec);
  void fill_version_command(v1::Command& command);
  void fill_message(v1::SignalTaskRequest& signal);
  void fill_message_report(v1::Command& command, std::uint64_t id);

  random_source& random_;
  const task_model& model_;
  bool has_step_timers_;
  bool has_limits_;
  bool is_about_one_plan_;
  bool has_resources_;
  bool has_journals_ = false;
  bool has_versions_ = false;  // workers differ in their journal level and version
  int queues_set_ = 0;
  std::uint64_t serial_ = 0;  // gives each message a value of its own, which shows their order
  std::int64_t time_ = 1'000'000;
};

}  // namespace hive::test
