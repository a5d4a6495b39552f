#include <string>

#include "tests/plan_files/sub_plans/nested_plans.hpp"

using namespace hive;
using namespace hive::core;

TEST_CASE_METHOD(nested_plans, "a schedule that was stored without its plan's documents is unchanged when set again") {
  v1::Command command;
  v1::SetSchedule& set = *command.mutable_set_schedule();
  set.mutable_spec()->set_name("nightly");
  set.mutable_spec()->set_every_ms(60'000);
  set.mutable_spec()->mutable_plan()->add_steps()->set_name("a");
  *set.mutable_plan() = prepare("{params: {n: 1}, steps: [{name: a}]}")->create_plan();
  set.set_is_new(true);
  v1::Command as_of_release_1 = command;
  as_of_release_1.mutable_set_schedule()->mutable_plan()->mutable_begin()->clear_documents();
  applied(as_of_release_1);
  CHECK(applied(command).is_replay());
}
