#include "actors/plans/plan_rerun.hpp"

#include <catch2/catch.hpp>

#include "base/schema_fields.hpp"
#include "core/state/rules_level.hpp"
#include "tests/actors/fixture.hpp"

using namespace hive;

TEST_CASE("below rules level 21 a plan's rerun cannot keep approvals") {
  test::node_fixture node;
  v1::RerunPlanRequest request;
  request.set_plan_id(1);
  request.set_all(true);
  // A request that passes the check of the level fails later, because the plan does not exist.
  const auto refusal_at = [&](std::uint32_t level) {
    node.context->rules_level = level;
    const auto prepared = prepare_rerun(*node.context, request);
    REQUIRE_FALSE(prepared);
    return prepared.failure();
  };
  CHECK(refusal_at(core::level_20).code == errc::not_found);
  request.set_keep_approvals(true);
  CHECK(refusal_at(core::level_20).code == errc::failed_precondition);
  CHECK_THAT(refusal_at(core::level_20).message, Catch::Contains("upgrade all nodes"));
  CHECK(refusal_at(core::level_21).code == errc::not_found);
  CHECK(find_field_of_level(request, 21) == "keep_approvals");  // so clients do not send it to an older node
}
