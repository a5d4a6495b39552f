#pragma once

#include <cstdint>
#include <memory>
#include <string>

#include "hive/v1/api.pb.h"
#include "hive/v1/definition.pb.h"
#include "tests/mixed_plans/simulation/simulated_node.hpp"

namespace hive {
struct service_context;
struct plan_commands;
namespace persistence {
class store;
}
}  // namespace hive

namespace hive::test::mixed {

/// Turns requests into commands with the functions that the node's actors use, and applies them. Throws check_failure
/// if a generated plan is refused.
class node_front {
 public:
  node_front(dice& random, simulated_node& node);
  node_front(const node_front&) = delete;
  node_front& operator=(const node_front&) = delete;
  ~node_front();

  void submit(const v1::SubmitPlanFileRequest& request);
  void define(const std::string& name, const std::string& text);
  void run_definition(const v1::RunDefinitionRequest& request);
  /// Returns false if the rerun is refused.
  bool rerun(const v1::RerunPlanRequest& request);
  std::uint64_t create_task(v1::TaskSpec spec, const std::string& action);
  /// Validates the child of a report with a call.
  void prepare_call(v1::Command& command);
  /// The document of a plan file, as a client gets it from a dry run.
  v1::PlanDocument read(const std::string& text);

 private:
  const service_context& context();
  void create(v1::CreatePlanRequest request, const std::string& definition, std::uint32_t version);
  bool create_in_parts(const plan_commands& plan, const std::string& rerun_revision);

  dice& random_;
  simulated_node& node_;
  std::unique_ptr<persistence::store> store_;
  std::unique_ptr<service_context> context_;
};

}  // namespace hive::test::mixed
