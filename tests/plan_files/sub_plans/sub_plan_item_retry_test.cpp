#include <string>

#include "tests/plan_files/sub_plans/nested_plans.hpp"

namespace hive::core {

TEST_CASE_METHOD(nested_plans, "a retry of a failed item does not reopen a sub-plan whose step has completed") {
  failing = {"inner/each[0]"};
  submit("steps: [{name: inner, plan: {steps: [{name: each, foreach: [1, 2], type: t, max_failures: 1}]}}]");
  run();
  REQUIRE(plan_state() == v1::PLAN_STATE_COMPLETED);
  const std::string path = GENERATE("inner/each[0]", "inner/each");
  ids[path] = id_of(path);
  CHECK(retry_step(path).status().message() ==
        "its sub-plan has completed: use hivectl plan rerun " + to_string(plan_id{plan}) + " --from STEP");
  CHECK(state_of(child_of("inner")) == v1::PLAN_STATE_COMPLETED);
}

}  // namespace hive::core
