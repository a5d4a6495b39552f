// Plans that were stored before release 2.0 continue under today's rules, but without the cache.
#include <string>
#include <vector>

#include <catch2/catch.hpp>

#include "core/records/file_rows.hpp"
#include "tests/core/machine/old_rows.hpp"
#include "tests/core/plans/current_plan_fixture.hpp"

namespace hive::core {
namespace {

struct old_plan_fixture : current_plan_fixture {
  using current_plan_fixture::current_plan_fixture;

  /// One cached step, or array, which does the same work whatever its name is.
  static v1::PlanDocument cached_work(const std::string& name, bool is_array) {
    v1::PlanDocument made = document({{name}});
    made.mutable_steps(0)->mutable_task()->mutable_cache();
    if (is_array) fan_out(*made.mutable_steps(0)->mutable_task(), 1, 0);
    return made;
  }
  void create_old(v1::Command command) {
    v1::BeginPlan& begin = *command.mutable_create_plan()->mutable_begin();
    test::clear_plan_flags(*begin.mutable_document());
    if (begin.has_documents()) test::clear_plan_flags(*begin.mutable_documents()->mutable_head());
    adopt(applied(std::move(command)));
    REQUIRE_FALSE(spec().has_guarded_inputs());
  }
  [[nodiscard]] v1::FileStoreStatus totals() const { return read_file_ledger(tables.inner).totals(); }
};

}  // namespace

TEST_CASE_METHOD(old_plan_fixture,
                 "an old plan's command runs as it is stored, and one with templates becomes strict") {
  const std::string plain = R"({"argv":["/bin/sh","-c","false; echo $NONE"]})";
  v1::Command command = create_command(document({{"first"}, {"plain", {"first"}}, {"filled", {"first"}}}));
  for (v1::PlannedStep& planned : *command.mutable_create_plan()->mutable_steps()) {
    if (planned.step().name() == "first") continue;
    const bool has_templates = planned.step().name() == "filled";
    planned.mutable_step()->set_has_templates(has_templates);
    planned.mutable_task()->set_type("process");
    planned.mutable_task()->set_payload(has_templates ? R"({"argv":["/bin/sh","-c","echo ${{ steps.first.json }}"]})"
                                                      : plain);
  }
  create_old(command);
  REQUIRE(lease() == step_names{"first"});
  complete("first", R"("a b; c")");
  REQUIRE(lease().size() == 2);
  CHECK(assignments["plain"].spec().payload() == plain);
  // The conversion holds a plan with such a step until its user accepts this change.
  CHECK(assignments["filled"].spec().payload() ==
        R"({"argv":["bash","--norc","-e","-o","pipefail","-O","inherit_errexit","-c","set -u; echo 'a b; c'"]})");
  complete("plain");
  complete("filled");
  CHECK(plan_state() == v1::PLAN_STATE_COMPLETED);
}

TEST_CASE("from rules level 24, a stored step fails if a value would reach a shell through a compound command") {
  const std::uint32_t level = GENERATE(23U, 24U);
  old_plan_fixture on{level};
  v1::Command command = on.create_command(old_plan_fixture::document({{"first"}, {"filled", {"first"}}}));
  v1::PlannedStep& planned = *command.mutable_create_plan()->mutable_steps(1);
  planned.mutable_step()->set_has_templates(true);
  planned.mutable_task()->set_type("process");
  planned.mutable_task()->set_payload(R"({"argv":["bash","-c","(sh) <<END\necho ${{ steps.first.json }}\nEND"]})");
  on.adopt(on.applied(command));
  REQUIRE(on.lease() == step_names{"first"});
  on.complete("first", R"("a; b")");
  CHECK(on.lease().size() == (level == 23 ? 1 : 0));
  CHECK(on.status("filled").state() == (level == 23 ? v1::TASK_STATE_LEASED : v1::TASK_STATE_FAILED));
}

TEST_CASE_METHOD(old_plan_fixture, "an old plan misses the cache, and stores nothing in it") {
  const bool is_array = GENERATE(false, true);
  const v1::PlanDocument made = cached_work("a", is_array);
  const step_names all{is_array ? "a[0]" : "a"};
  create_old(create_command(made));
  CHECK(run_all() == all);
  CHECK(totals().cache_entries() == 0);

  create(made);
  CHECK(run_all() == all);
  create_old(create_command(made));
  CHECK(run_all() == all);
  CHECK(plan_state() == v1::PLAN_STATE_COMPLETED);
  CHECK(totals().cache_hits() == 0);
  CHECK(totals().cache_entries() == 1);

  create(made);
  CHECK(run_all().empty());
}

TEST_CASE_METHOD(old_plan_fixture, "a step of an old plan that was waiting for a twin does its own work") {
  const bool is_array = GENERATE(false, true);
  const bool does_twin_complete = GENERATE(false, true);
  CAPTURE(is_array, does_twin_complete);
  const std::string index = is_array ? "[0]" : "";
  create(cached_work("twin", is_array));
  tick_all();
  REQUIRE(lease() == step_names{"twin" + index});
  const std::uint64_t twin = ids.at("twin" + index);
  create(cached_work("waiter", is_array));
  tick_all();
  REQUIRE(lease().empty());
  const std::uint64_t waiter = is_array ? status("waiter").array_id() : ids.at("waiter");
  REQUIRE(task(waiter).reason() == v1::REASON_SAME_KEY_RUNNING);
  test::make_plan_old(tables, plan);
  REQUIRE(rules.load(tables));

  ids["twin"] = twin;
  if (does_twin_complete) {
    complete("twin");
  } else {
    fail("twin");
  }
  CHECK(run_all() == step_names{"waiter" + index});
  CHECK(plan_state() == v1::PLAN_STATE_COMPLETED);
  CHECK(totals().cache_hits() == 0);
  CHECK(totals().cache_entries() == (does_twin_complete ? 1 : 0));
}

}  // namespace hive::core
