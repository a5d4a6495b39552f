#pragma once

#include <chrono>
#include <set>
#include <string>
#include <vector>

#include "apps/hivectl/session.hpp"

namespace hive::hivectl {

/// Steps and items of the plan that wait for somebody's answer now, in the plan's order. Looks at all of its steps.
result<std::vector<v1::Task>> find_questions(client& connection, plan_id plan);

/// The same, but without a look at each step where no plan has one that waits so.
result<std::vector<v1::Task>> look_for_questions(client& connection, const v1::Plan& plan);

/// "ship waits for an answer: hivectl plan approve PLAN TASK  (Ship it?)", in one line.
std::string describe_question(plan_id plan, task_id step, const std::string& name, const std::string& prompt);

/// The same of each, of at most ten.
std::vector<std::string> describe_questions(plan_id plan, const std::vector<v1::Task>& questions);

/// Tells on stderr, once of each, which steps of a plan that is followed wait for an answer. Not thread-safe.
class question_notices {
 public:
  /// Spends a small part of the time with it, however many steps there are.
  /// After a failure the next call looks again.
  void tell(client& connection, const v1::Plan& plan);

 private:
  std::set<std::uint64_t> told_;
  std::chrono::steady_clock::time_point next_look_;
};

}  // namespace hive::hivectl
