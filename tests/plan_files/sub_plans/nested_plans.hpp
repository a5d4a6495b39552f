#pragma once

#include <map>
#include <set>
#include <string>
#include <vector>

#include "core/rerun/reuse_choice.hpp"
#include "tests/core/plans/plan_fixture.hpp"

namespace hive::core {

using step_paths = std::vector<std::string>;

/// Runs plan files with sub-plans and reruns on the rules. A step goes by its path: "build", "each[2]", or
/// "each[2]/test" for a step of that item's sub-plan. A step that completes returns its payload.
class nested_plans : public plan_fixture {
 public:
  using plan_fixture::plan_fixture;

  /// The command that creates the plan, or why the file or the validator refuses it.
  [[nodiscard]] result<v1::Command> prepare(const std::string& yaml, const std::string& arguments = {}) const;
  /// The message with which the file, the validator or the rules refuse the plan.
  std::string refusal_of(const std::string& yaml, const std::string& arguments = {});
  /// Creates the plan, and lets the ticks do all that is due.
  std::uint64_t submit(const std::string& yaml, const std::string& arguments = {});
  void define(const std::string& name, const std::string& yaml);
  void signal(std::uint64_t to, const std::string& name, const std::string& value);

  /// What a rerun of the current plan would do. Unless it is a dry run, the new plan becomes the current one.
  result<v1::RerunPlanResponse> rerun(const v1::RerunPlanRequest& request, const std::string& new_yaml = {});

  /// Ticks, and leases all that is ready. Returns the sorted paths.
  step_paths take();
  /// Ends a step that the worker has: it fails if `failing` has its path, and else completes.
  void finish(const std::string& path);
  /// Takes and finishes until nothing is ready. Returns the sorted paths of all attempts.
  step_paths run();
  void advance(std::int64_t ms);

  [[nodiscard]] std::uint64_t id_of(const std::string& path) const;
  [[nodiscard]] std::string path_of(std::uint64_t id) const;
  [[nodiscard]] v1::TaskStatus at(const std::string& path) const { return task(id_of(path)); }
  [[nodiscard]] std::uint64_t child_of(const std::string& path) const { return at(path).sub_plan().plan_id(); }
  [[nodiscard]] v1::PlanState state_of(std::uint64_t id) const;
  [[nodiscard]] std::string result_of(std::uint64_t id) const;
  [[nodiscard]] std::string explain(std::uint64_t id) const;
  v1::Outcome control_other(std::uint64_t id, v1::ControlPlan::Action action);

  std::map<std::string, std::string> files;  // that plans can include
  std::set<std::string> failing;

 private:
  [[nodiscard]] result<v1::PlanDocument> read_document(const std::string& yaml) const;
  void stage_rerun(plan_draft& draft, const std::string& source_revision);
};

}  // namespace hive::core
