#include <string>

#include <catch2/catch.hpp>

#include "core/scope/array_rows.hpp"
#include "core/validation/fan_out_rules.hpp"
#include "core/validation/spec_rules.hpp"
#include "tests/core/plans/plan_fixture.hpp"

namespace hive::core {
namespace {

struct array_fixture : plan_fixture {
  /// The items of an array outside any plan, as processes get them.
  std::string items_of(const v1::FanOut& items) {
    v1::Command command;
    v1::TaskSpec& spec = *command.mutable_create_task()->mutable_spec();
    spec.set_type("other");
    spec.mutable_retry()->set_max_attempts(1);
    *spec.mutable_fan_out() = items;
    REQUIRE(normalize_spec(spec, {}, {}));
    ids["array"] = applied(std::move(command)).id();
    const v1::Array row = read_array(tables.inner, status("array").array_id());
    item_reader reader{tables.inner, status("array").array_id(), row};
    std::string texts;
    for (std::uint32_t i = 0; i < row.count(); ++i) texts += expr::to_text(reader.at(i)) + " ";
    return texts;
  }
};

}  // namespace

TEST_CASE_METHOD(array_fixture, "the items of a task array are passed on as they were written") {
  v1::FanOut list;
  list.set_items(R"([2.0, 12345678901234567890123, {"b": 1.10, "a": 1, "a": 2}, "x", null])");
  CHECK(items_of(list) == R"(2.0 12345678901234567890123 {"b":1.10,"a":1,"a":2} x null )");
  v1::FanOut range;
  REQUIRE(set_range("098-101", range));
  CHECK(items_of(range) == "098 099 100 101 ");
}

}  // namespace hive::core
