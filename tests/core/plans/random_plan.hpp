#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "hive/v1/plan.pb.h"
#include "tests/core/model/random_source.hpp"

/// Random plans with every rule that a step may have, in the few words in which rules_model.cpp speaks of them.
namespace hive::test {

/// The exit code that a step's exit rule is about.
inline constexpr int ruled_exit_code = 9;

struct planned_items {
  enum class source { range, list, combinations, parameter, printed };
  source from = source::range;
  std::uint32_t count = 0;     // unless another step prints them
  std::size_t printed_by = 0;  // a step that this one needs
  std::uint32_t max_parallel = 0;
  std::optional<std::uint32_t> max_failures;
  std::optional<std::uint32_t> max_failures_percent;
  bool asks_for_workers = false;  // each item for itself, though in the end for none in particular
  bool has_broken_item = false;   // the payload of the second one has no value
  bool may_even_fail = false;     // allow_failure is an expression that holds for items 0, 2, ...
  enum class work { task, wait, approval };
  work does = work::task;

  [[nodiscard]] bool may_fail(std::uint32_t index) const { return may_even_fail && index % 2 == 0; }
};

struct planned_step {
  enum class work { task, items, none, plan_end, wait, approval };
  /// The last three are about the first need, and that is an array.
  enum class condition { none, holds, fails, broken, need_completed, need_lost_items, need_ran_all, need_has_two };
  work does = work::task;
  std::vector<std::size_t> needs;
  v1::StepTrigger trigger = v1::STEP_TRIGGER_UNSPECIFIED;
  condition asks = condition::none;
  bool allows_failure = false;
  bool is_finally = false;
  bool fails_plan = false;
  std::uint32_t attempts_max = 1;
  bool retries_only_ones = false;  // after another exit code there is no further attempt
  v1::ExitRule::Action on_exit = v1::ExitRule::ACTION_UNSPECIFIED;
  v1::PlanEnd ends_plan = v1::PLAN_END_UNSPECIFIED;
  std::uint32_t last_round = 0;                     // it runs again until this one has completed, counted from 0
  std::uint32_t rounds_max = 0;                     // 0: it runs once
  v1::OnLimit on_limit = v1::ON_LIMIT_UNSPECIFIED;  // after the last round, or without an answer
  bool is_computed = false;                         // expressions give its priority, its queue and allows_failure
  bool has_no_retry_time = false;                   // the time for retries is over before the first one is due
  bool waits_for_cron = false;
  bool takes_early_answer = false;
  planned_items items;

  [[nodiscard]] bool is_array() const { return does == work::items; }
};

struct random_plan {
  explicit random_plan(random_source& random);
  /// Adds expressions for placement and allow_failure, retry times, cron waits and early answers.
  void add_computed_rules(random_source& random);
  /// Call last. Adds the trigger `all_completed`, and avoids those that validation refuses.
  void settle_triggers(random_source& random);
  [[nodiscard]] v1::PlanDocument document() const;
  static std::string name(std::size_t step) { return "s" + std::to_string(step); }

  v1::FailurePolicy policy;
  std::uint32_t max_parallel = 0;
  std::int64_t deadline_ms = 0;
  std::vector<planned_step> steps;
  std::vector<std::size_t> targets;  // none: all steps
};

/// Changes the triggers that validation refuses: those that never fire, and those that may run past a gate or a
/// skipped step by mistake.
void avoid_refused_triggers(v1::PlanDocument& document);

}  // namespace hive::test
