// Large payloads stand apart from their specs.
#include <catch2/catch.hpp>
#include <string>

#include "core/checker/check.hpp"
#include "core/queries/queries.hpp"
#include "tests/core/machine/machine_fixture.hpp"
#include "tests/core/machine/old_rows.hpp"

using namespace hive;
using namespace hive::core;

namespace {

struct payload_fixture : machine_fixture {
  std::uint64_t created_with(std::size_t payload_bytes) {
    v1::TaskSpec made = spec();
    made.set_title("behind the payload");
    made.set_payload(std::string(payload_bytes, '1'));
    return created(made);
  }
  void move(std::uint64_t task) {
    v1::Command command;
    command.mutable_move_task()->set_task_id(task);
    command.mutable_move_task()->set_priority(3);
    REQUIRE(is_ok(apply(command).status()));
  }
  [[nodiscard]] v1::TaskSpec spec_of(std::uint64_t task) const {
    return get_task(tables, task_id{task}, true, true)->spec();
  }
  int violations() {
    rules.flush(tables);
    return check(tables).violations_size();
  }
};

}  // namespace

TEST_CASE_METHOD(payload_fixture, "a payload is the same for its worker and for a get, wherever it stands") {
  const std::size_t bytes = GENERATE(0U, 511U, 512U, 100'000U);
  const auto task = created_with(bytes);
  CHECK(tables.size(table::task_payload) == (bytes >= 512 ? 1 : 0));
  CHECK(tables.get(table::task_spec, key{}.u64(task))->size() < 600);
  move(task);
  CHECK(spec_of(task).payload() == std::string(bytes, '1'));
  CHECK(spec_of(task).title() == "behind the payload");
  const auto worker = registered();
  REQUIRE(leased(worker).size() == 1);
  CHECK(out.assignments.at(0).message.spec().payload() == std::string(bytes, '1'));
  CHECK(violations() == 0);
  REQUIRE(is_ok(complete(worker, task).status()));
  REQUIRE(is_ok(purge(task).status()));
  CHECK(tables.size(table::task_payload) == 0);
}

TEST_CASE("a payload that release 0.1.0 stored in its spec stays there until that is written anew") {
  payload_fixture hive;
  const auto task = hive.created_with(10);
  test::rewrite_row<v1::TaskSpec>(hive.tables, table::task_spec, task,
                                  [](v1::TaskSpec& spec) { spec.set_payload(std::string(1'000, '1')); });
  CHECK(hive.tables.size(table::task_payload) == 0);
  CHECK(hive.spec_of(task).payload().size() == 1'000);
  hive.move(task);
  CHECK(hive.tables.size(table::task_payload) == 1);
  CHECK(hive.spec_of(task).payload().size() == 1'000);
  CHECK(hive.violations() == 0);
}

TEST_CASE_METHOD(payload_fixture, "the checker finds a payload without a task, and a second one") {
  const auto task = created_with(10);
  tables.put(table::task_payload, key{}.u64(task + GENERATE(0U, 1U)), "1");
  CHECK(violations() == 1);
}

TEST_CASE_METHOD(payload_fixture, "a payload that is lost is not taken for an empty one") {
  const auto task = created_with(1'000);
  tables.erase(table::task_payload, key{}.u64(task));
  CHECK(violations() == 1);
  CHECK_THAT(offer(registered()).status().message(), Catch::Contains("has lost its payload"));
  CHECK(out.assignments.empty());
  REQUIRE(is_ok(tick().status()));
  CHECK(status(task).reason() == v1::REASON_INTERNAL_ERROR);
}
