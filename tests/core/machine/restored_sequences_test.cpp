#include "core/machine/restored_sequences.hpp"

#include <catch2/catch.hpp>
#include <cstdint>
#include <string>
#include <vector>

#include "core/checker/check.hpp"
#include "core/queries/queries.hpp"
#include "core/records/event_numbering.hpp"
#include "tests/core/machine/machine_fixture.hpp"

namespace hive::core {
namespace {

using name_list = std::vector<std::string>;

constexpr std::int64_t restore_unix_ms = 1'800'000'000'000;  // in 2027
constexpr std::int64_t year_ms = 365LL * 24 * 3600 * 1000;

class restored_machine : public machine_fixture {
 public:
  using machine_fixture::machine_fixture;

  void restore(std::int64_t unix_ms = restore_unix_ms) {
    rules.flush(tables);
    skip_used_sequences(tables, unix_ms);
    REQUIRE(rules.load(tables).has_value());
  }

  result<v1::ReadEventsResponse> read_after(std::uint64_t seq) {
    rules.flush(tables);
    REQUIRE(check(tables).violations().empty());
    v1::ReadEventsRequest request;
    request.set_after_seq(seq);
    return read_events(tables, request);
  }

  name_list names_after(std::uint64_t seq) {
    const auto page = read_after(seq);
    REQUIRE(page.has_value());
    name_list names;
    for (const v1::Event& event : page->events()) names.push_back(event.task().name());
    return names;
  }

  std::uint32_t purge_before(std::uint64_t seq) {
    v1::Command command;
    command.mutable_purge_events()->set_before_seq(seq);
    return apply(command).count();
  }
};

}  // namespace

TEST_CASE("each restore of a backup starts its sequences beyond those of the one before") {
  const auto numbers_at = [](std::int64_t unix_ms) {
    restored_machine hive;
    hive.created();
    hive.restore(unix_ms);
    return std::vector<std::uint64_t>{hive.created(), hive.registered().id(), hive.publish("note").event_seq()};
  };
  const auto first = numbers_at(restore_unix_ms);
  const auto second = numbers_at(restore_unix_ms + 1000);
  CHECK(second[0] - first[0] == 128'000);
  CHECK(second[1] - first[1] == 128'000);
  CHECK(second[2] - first[2] == 2'048'000);
  // The last two clocks are wrong.
  for (const std::int64_t years : {0, 60, -50, 500}) {
    const auto numbers = numbers_at(restore_unix_ms + years * year_ms);
    CHECK(numbers[0] > make_id(1, 10'000'000'000));
    CHECK(shard_of(numbers[0]) == 1);
    CHECK(numbers[2] > 10'000'000'000);
    CHECK(numbers[2] < 1ULL << 53U);
  }
}

TEST_CASE("readers continue across the event numbers that restores have skipped") {
  restored_machine hive;
  hive.publish("a");
  hive.restore();
  hive.restore(restore_unix_ms + 1);
  const auto idle = hive.read_after(0);
  CHECK(idle->cursor() == idle->last_seq());
  const std::uint64_t after_gap = hive.publish("b").event_seq();
  CHECK(after_gap == idle->last_seq() + 1);
  CHECK(hive.names_after(0) == name_list{"a", "b"});
  CHECK(hive.read_after(1)->events(0).seq() == after_gap);

  CHECK(hive.purge_before(after_gap + 1) == 1);
  for (const std::uint64_t cursor : {1U, 2U, 5000U}) CHECK(hive.names_after(cursor) == name_list{"b"});
  hive.publish("c");
  CHECK(hive.purge_before(after_gap + 1) == 1);
  CHECK(hive.read_after(5000).failure().code == errc::failed_precondition);
}

TEST_CASE("event retention does not count skipped numbers") {
  core_limits limits;
  limits.events_max = 3;
  restored_machine hive{limits};
  for (const char* name : {"a", "b", "c"}) hive.publish(name);
  hive.restore();
  hive.publish("d");
  hive.now += limits.event_retention_ms - 1;
  hive.tick();
  CHECK(hive.names_after(0) == name_list{"b", "c", "d"});

  hive.now += limits.event_retention_ms;
  hive.tick();
  CHECK(hive.names_after(0).empty());
  hive.restore(restore_unix_ms + 1);
  hive.publish("e");
  CHECK(hive.names_after(0) == name_list{"e"});
  hive.now += 2 * limits.event_retention_ms;
  hive.tick();
  CHECK(hive.names_after(0).empty());
}

TEST_CASE("a count of events leaves out skipped numbers") {
  memory_tables tables;
  skip_event_numbers(tables, {1, 5}, 100);
  const event_numbering numbers{tables};
  CHECK(numbers.count(3, 102) == 4);
  CHECK(numbers.count(7, 100) == 0);
  CHECK(numbers.after(4, 1) == 100);
  CHECK(numbers.before(101, 2) == 4);
  CHECK(numbers.before(101, 50) == 0);
}

}  // namespace hive::core
