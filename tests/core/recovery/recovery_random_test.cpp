// Injects a bug into the commands of generated histories, which use every command and every kind of timer.
#include <algorithm>
#include <catch2/catch.hpp>
#include <cstdlib>
#include <set>
#include <string>

#include "core/checker/check.hpp"
#include "core/records/failed_timers.hpp"
#include "core/records/record_reader.hpp"
#include "core/state/rules_level.hpp"
#include "hive/v1/array.pb.h"
#include "tests/core/model/generated_history.hpp"
#include "tests/core/recovery/faulty_tables.hpp"

namespace hive::core {
namespace {

/// A copy of a history, on which commands can fail.
class faulty_branch {
 public:
  faulty_branch(const memory_tables& tables, std::int64_t now) : tables_(tables), now_(now) {
    REQUIRE(rules_.load(tables_));
  }

  /// Throws at the write with this number, from 1. Returns whether the command had so many.
  bool apply(const v1::Command& command, std::uint64_t faulty_write) {
    faulty_tables faulty{tables_, [&](table, std::string_view) { return faulty_write != 0 && --faulty_write == 0; }};
    effects out;
    rules_.apply(command, faulty, out);
    rules_.flush(tables_);
    if (!rules_.failed_at()) return false;
    if (const task_id task{out.events.back().rule().task_id()}; task.is_set()) blamed_.insert(task);
    return true;
  }

  /// Fires what is due. `pick_write` says where each tick throws. Returns false if the ticks do not come to an end.
  template <class Pick>
  bool tick_all(const Pick& pick_write) {
    v1::Command tick;
    tick.set_time_unix_ms(now_);
    tick.mutable_tick()->set_limit(1'000);
    for (int ticks = 0; ticks < 5'000; ++ticks) {
      const std::int64_t due = rules_.next_due_unix_ms(tables_);
      if (due < 0 || due > now_) return true;
      apply(tick, pick_write());
    }
    return false;
  }

  [[nodiscard]] const memory_tables& tables() const { return tables_; }
  [[nodiscard]] const std::set<task_id>& blamed() const { return blamed_; }

 private:
  memory_tables tables_;
  machine rules_;
  std::int64_t now_;
  std::set<task_id> blamed_;
};

bool is_ending(const table_reader& tables, task_id id) {
  const auto status = views::read_status(tables, id.value);
  if (!status || views::is_final_state(status->state())) return true;
  if (status->reason() == v1::REASON_RETRIED_BY_CLIENT) return true;  // it has failed, and a bulk change has retried it
  if (status->is_plan_parent()) return views::read_plan_status(tables, id.value)->reason() == v1::REASON_INTERNAL_ERROR;
  if (!status->is_array()) return status->sub_plan().stop_reason() == v1::REASON_INTERNAL_ERROR;
  const auto array = views::read_record<v1::Array>(tables, table::array, key{}.u64(status->array_id()));
  return array->ending().reason() == v1::REASON_INTERNAL_ERROR;
}

std::uint64_t recovery_seeds() {
  const char* const asked = std::getenv("HIVE_PROPERTY_SEQUENCES");  // NOLINT(concurrency-mt-unsafe): one thread
  return asked != nullptr ? std::strtoull(asked, nullptr, 10) : 12;
}

/// Calls `visit` with a branch on which a generated command has just thrown.
template <class Visitor>
void for_each_failure(const Visitor& visit) {
  test::command_grammar grammar;
  for (std::uint64_t seed = 1; seed <= recovery_seeds(); ++seed) {
    test::generated_history history{grammar, seed};
    test::random_source random{seed};
    history.apply(test::raise_command(rules_level_max));
    for (int i = 0; i < 300; ++i) {
      const v1::Command command = history.generate();
      const bool may_blame = command.has_tick() || command.has_report() || command.has_offer_slots() ||
                             command.has_cancel_task() || command.has_control_plan() || command.has_end_worker();
      if (may_blame) {
        INFO("seed " << seed << ", command " << i << ": " << command.ShortDebugString());
        faulty_branch branch{history.tables(), std::max(history.now_unix_ms(), command.time_unix_ms())};
        if (branch.apply(command, 1 + random.below(random.is_one_in(2) ? 3 : 20))) visit(branch, random);
      }
      history.apply(command);
    }
  }
}

}  // namespace

TEST_CASE("after a rule has thrown once, its task is ending and the tables are consistent") {
  int blamed = 0;
  for_each_failure([&](faulty_branch& branch, test::random_source&) {
    const std::set<task_id> first = branch.blamed();
    if (first.empty()) return;
    ++blamed;
    REQUIRE(branch.tick_all([] { return 0U; }));
    CHECK(is_ending(branch.tables(), *first.begin()));
    CHECK(branch.tables().size(table::failed_timer) == 0);
    const v1::CheckResponse found = check(branch.tables());
    for (const std::string& violation : found.violations()) FAIL_CHECK(violation);
  });
  CHECK(blamed > 20 * static_cast<int>(recovery_seeds()));
}

TEST_CASE("ticks come to an end however often their rules throw") {
  int failures = 0;
  for_each_failure([&](faulty_branch& branch, test::random_source& random) {
    ++failures;
    const std::uint64_t writes_max = 1 + random.below(12);
    REQUIRE(branch.tick_all([&] { return 1 + random.below(writes_max); }));
  });
  CHECK(failures > 20 * static_cast<int>(recovery_seeds()));
}

}  // namespace hive::core
