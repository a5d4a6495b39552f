#include "core/checker/timed_tasks.hpp"

#include <catch2/catch.hpp>

#include <cstddef>
#include <cstdint>
#include <random>
#include <set>
#include <string>

#include "core/checker/timed_files.hpp"
#include "core/records/retention_rows.hpp"
#include "core/tables/memory_tables.hpp"

namespace hive::core::views {

TEST_CASE("the checker finds each task's timer, however few of them it holds in memory") {
  const std::size_t groups_max = GENERATE(1U, 3U, 1'000U);
  constexpr std::uint64_t ids = 5'000;
  std::mt19937_64 random{groups_max};
  memory_tables tables;
  std::set<std::uint64_t> retained;
  std::set<std::uint64_t> queued;
  for (std::int64_t due = 1; due < 100; due += 2) {
    tables.put(table::timer, timer_key(due, timer_kind::queue_timeout, *queued.insert(random() % ids).first), "text");
    tables.put(table::timer, timer_key(due, timer_kind::retention, *retained.insert(random() % ids).first), {});
    const std::uint64_t id = random() % ids;
    retained.insert({id, id ^ 5U});
    tables.put(table::timer, retention_group_key(due + 1, id), key{}.u64(retention_bit(id) | retention_bit(id ^ 5U)));
  }
  const auto owners_of = [&](timer_kind kind) {
    timed_tasks owners{tables, kind, groups_max};
    CHECK_FALSE(owners.contains(2 * ids));  // the next question goes backwards
    std::set<std::uint64_t> found;
    for (std::uint64_t id = 0; id < 2 * ids; ++id) {
      if (owners.contains(id)) found.insert(id);
    }
    return found;
  };
  CHECK(owners_of(timer_kind::retention) == retained);
  CHECK(owners_of(timer_kind::queue_timeout) == queued);
}

TEST_CASE("the checker finds each file's timer, however few of them it holds in memory") {
  const auto hash = [](char digit) { return std::string(hash_digits, digit); };
  memory_tables tables;
  tables.put(table::timer, timer_key(1, timer_kind::files, 0), "p" + hash('9') + hash('2') + hash('3'));
  tables.put(table::timer, timer_key(2, timer_kind::files, 0), "e" + hash('5'));
  tables.put(table::timer, timer_key(3, timer_kind::files, 0), "p" + hash('0') + hash('9'));
  timed_files timers{tables, GENERATE(1U, 2U, 1'000U)};
  const auto digits_of = [&](file_timer kind) {
    std::string found;
    for (char digit = '0'; digit <= '9'; ++digit) {
      if (timers.contains(kind, hash(digit))) found += digit;
    }
    return found;
  };
  CHECK(digits_of(file_timer::pieces) == "0239");
  CHECK(digits_of(file_timer::tree).empty());
  CHECK(digits_of(file_timer::cache_entry) == "5");
}

}  // namespace hive::core::views
