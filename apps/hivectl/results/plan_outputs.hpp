#pragma once

#include <optional>
#include <string>

#include "apps/hivectl/results/output_folder.hpp"
#include "apps/hivectl/session.hpp"

namespace hive::hivectl {

/// Adds `outputs` to the group `plan`.
void add_plan_outputs(CLI::App& plans, session& context);

/// Adds --output-dir to a command that starts a plan. The option also sets `is_waiting`.
CLI::Option* add_output_dir_option(CLI::App& command, std::string& output_dir, bool& is_waiting);

/// Waits for a plan that the command starts, and writes its outputs.
class plan_waiter {
 public:
  /// Call before the plan is started, so that an unusable folder costs no work. `output_dir` is empty if no outputs are
  /// wanted, and `document` is null if only the node has it.
  static result<plan_waiter> prepare(const std::string& output_dir, const v1::PlanDocument* document = nullptr);

  /// Prints the finished plan or the failure, and returns the exit status. `is_shown` draws live progress.
  int wait(const session& context, client& connection, plan_id id, bool is_shown) const;

 private:
  /// Reports the failures of a finished plan, writes its outputs, and returns the exit status.
  int conclude(client& connection, const v1::Plan& plan) const;
  /// Prints what it has done or why it could not, and returns the exit status.
  int write_outputs(client& connection, const v1::Plan& plan) const;

  std::string output_dir_;
  std::optional<output_folder> folder_;
};

}  // namespace hive::hivectl
