// The table that remembers the answers to calls: its limits, and how its rows expire.
#include <catch2/catch.hpp>
#include <string>

#include "core/checker/check.hpp"
#include "core/machine/entry_budget.hpp"
#include "core/records/call_rows.hpp"
#include "tests/core/machine/machine_fixture.hpp"

namespace hive::core {
namespace {

struct call_table_fixture : machine_fixture {
  using machine_fixture::machine_fixture;

  v1::Outcome remember(const std::string& id, std::size_t answer_bytes = 0) {
    v1::Command command;
    command.mutable_remember_call()->set_id(id);
    v1::CallRecord& record = *command.mutable_remember_call()->mutable_record();
    record.set_had_effect(true);
    record.add_outcomes()->set_warning(std::string(answer_bytes, 'w'));
    log.clear();
    return apply(std::move(command));
  }
  [[nodiscard]] bool knows(const std::string& id) const { return read_call(tables, id).has_value(); }
  [[nodiscard]] int violations() {
    rules.flush(tables);
    return check(tables).violations_size();
  }
};

TEST_CASE("a call keeps its first answer for an hour") {
  call_table_fixture on;
  const std::int64_t stored_unix_ms = on.now;
  CHECK_FALSE(on.remember("first", 1).is_replay());
  on.now += call_retention_ms - 1;
  const v1::Outcome again = on.remember("first", 2);
  CHECK((again.is_replay() && again.count() == 1));
  on.remember("second");
  on.tick();
  CHECK(read_call(on.tables, "first")->outcomes(0).warning() == "w");

  on.now += 1;
  on.tick();
  CHECK((!on.knows("first") && on.knows("second")));
  CHECK(read_call_totals(on.tables).forgotten_unix_ms() == stored_unix_ms);
  CHECK(on.violations() == 0);

  on.now += call_retention_ms;
  on.tick();
  CHECK(on.tables.size(table::call) == 1);
  CHECK(on.violations() == 0);
}

TEST_CASE("time in which the node was down does not count against a call") {
  call_table_fixture on;
  on.remember("first");
  v1::Command gap;
  gap.mutable_note_gap()->set_gap_ms(call_retention_ms);
  on.now += call_retention_ms;
  on.apply(gap);
  on.tick();
  CHECK(on.knows("first"));
  CHECK(on.violations() == 0);
}

TEST_CASE("calls expire within the row budget of a command") {
  call_table_fixture on;
  for (std::uint64_t i = 0; i < command_budget_rows; ++i) on.remember(std::to_string(i));
  on.now += call_retention_ms;
  on.tick();
  CHECK(on.rules.rows_written() < command_budget_rows + 10);
  CHECK(read_call_totals(on.tables).count() > 0);
  for (int more = 0; more < 2; ++more) on.tick();
  CHECK(read_call_totals(on.tables).count() == 0);
}

TEST_CASE("the oldest calls make room for new ones") {
  call_table_fixture on;
  const auto [fitting, answer_bytes] = GENERATE(std::pair<std::uint64_t, std::size_t>{calls_max, 0},
                                                std::pair<std::uint64_t, std::size_t>{134, 250'000});
  const std::int64_t first_unix_ms = on.now;
  for (std::uint64_t i = 0; i <= fitting; ++i, ++on.now) on.remember(std::to_string(i), answer_bytes);
  CHECK((!on.knows("0") && on.knows("1")));
  CHECK(read_call_totals(on.tables).forgotten_unix_ms() == first_unix_ms);
  CHECK(on.violations() == 0);
}

TEST_CASE("a call is not remembered beyond the size limits") {
  call_table_fixture on;
  CHECK_FALSE(is_ok(on.remember("").status()));
  CHECK_FALSE(is_ok(on.remember(std::string(stored_call_id_bytes_max + 1, 'i')).status()));
  CHECK_FALSE(is_ok(on.remember("large", call_answer_bytes_max).status()));
  CHECK(on.tables.size(table::call) == 0);
}

TEST_CASE("the checker finds a remembered call that has lost a row") {
  call_table_fixture on;
  on.remember("first");
  const key lost = GENERATE_REF(call_record_key("first"), call_age_key(on.now, "first"), key{}.bytes(call_totals_key));
  on.tables.erase(table::call, lost);
  CHECK(on.violations() > 0);
}

}  // namespace
}  // namespace hive::core
