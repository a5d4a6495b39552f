#pragma once

#include <set>
#include <string>
#include <vector>

#include "core/state/rules_level.hpp"
#include "tests/core/plans/plan_fixture.hpp"
#include "tests/core/plans/rules_model.hpp"

/// The worker and the users of one random plan: they do what comes into their minds, and note it for the model.
namespace hive::test {

class plan_life {
 public:
  /// `is_disturbed`: there are cancels, pauses, lost workers, crashes and retries, too, and not only failures.
  plan_life(random_source& random, const random_plan& plan, bool is_disturbed,
            std::uint32_t level = core::rules_level_max);
  /// Until the plan has ended.
  const plan_story& run();
  /// After that. `before`: what remains of the story.
  void retry(plan_story before);
  /// Of all that its commands have written.
  [[nodiscard]] std::uint64_t digest() const { return on_.rules.digest(); }

 private:
  void act();
  void disturb();
  void lease();
  void report(const std::string& task);
  void answer();
  void answer(const std::string& task);
  void cancel(v1::ControlPlan::Action action);
  void cancel_one();
  void lose_worker();
  void restart();
  void give_back(const std::string& task);
  void end_plan(std::size_t step, v1::PlanEnd how);

  void note(moment::what happened, std::size_t step = 0) { story_.moments.push_back({happened, step}); }
  void note_events();
  void note_event(const v1::TaskEvent& event);
  void note_cancel();
  [[nodiscard]] bool is_overdue() const { return plan_.deadline_ms != 0 && on_.now >= begun_ms_ + plan_.deadline_ms; }
  void note_end();
  task_story& story_of(const std::string& task);
  [[nodiscard]] bool is_unwanted(const std::string& task) const;
  [[nodiscard]] bool is_asked_to_stop(const std::string& task) const;

  random_source& random_;
  const random_plan& plan_;
  bool is_disturbed_;
  core::plan_fixture on_;
  std::int64_t begun_ms_ = 0;
  std::size_t events_noted_ = 0;
  std::vector<std::string> held_;   // by the worker
  std::set<std::string> unwanted_;  // canceled by hand
  plan_story story_;
};

}  // namespace hive::test
