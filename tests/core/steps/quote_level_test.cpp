// Members of release 1.1.0 refuse quote() in restricted places, so level 20 must do the same.
#include "tests/core/plans/current_plan_fixture.hpp"

using namespace hive;
using namespace hive::core;

TEST_CASE("quote() in a command inside arithmetic fails its step at level 20, and works from level 21") {
  const std::uint32_t level = GENERATE(level_20, level_21);
  current_plan_fixture on{level};
  v1::PlanDocument document = plan_fixture::document({{"list"}, {"count", {"list"}}});
  v1::PlanStepSpec& count = *document.mutable_steps(1);
  count.set_has_templates(true);
  count.mutable_task()->set_type("process");
  count.mutable_task()->set_payload(R"json({"script": "echo $(( $(wc -l < ${{ quote(steps.list.json) }}) ))"})json");
  on.create(document);
  REQUIRE(on.lease() == step_names{"list"});
  on.complete("list", R"("a b.txt")");

  if (level == level_20) {
    CHECK(on.status("count").reason() == v1::REASON_BAD_EXPRESSION);
  } else {
    const auto task = get_task(on.tables.inner, task_id{on.ids.at("count")}, true, false);
    REQUIRE(task);
    CHECK(task->spec().payload() == R"json({"script": "echo $(( $(wc -l < 'a b.txt') ))"})json");
  }
}
