#pragma once

#include <cstdint>
#include <functional>
#include <optional>
#include <string>
#include <vector>

#include "core/machine/machine.hpp"
#include "core/tables/memory_tables.hpp"
#include "tests/mixed_plans/generation/dice.hpp"
#include "tests/mixed_plans/simulation/transcript.hpp"

namespace hive::test::mixed {

constexpr std::int64_t minute_ms = 60'000;
constexpr std::int64_t day_ms = minute_ms * 60 * 24;

/// The rules of a leader and a follower, on tables in memory and in virtual time.
class simulated_node {
 public:
  simulated_node(dice& random, transcript& log, const core::core_limits& limits);

  /// Applies a command on both members, and writes `action`, if any, and the outcome into the transcript. Throws
  /// check_failure if a rule throws or the members disagree.
  v1::Outcome apply(v1::Command command, const std::string& action);
  /// The same for a command that must be accepted.
  v1::Outcome require(v1::Command command, const std::string& action);
  /// Adds a line to the transcript.
  void note(const std::string& line);

  /// What the leader says in each command.
  void set_space_short(bool is_short);
  [[nodiscard]] bool is_space_short() const { return is_space_short_; }
  /// Drops the leader's caches, as a restart or a change of leader does. The follower keeps its own.
  void restart();
  /// Throws check_failure unless both members have the same rows.
  void compare_members();

  /// Fires up to `limit` timers, if any is due. Takes no time.
  void tick(std::uint32_t limit);
  /// Lets time pass while ticking as the timekeeper does. Each tick takes a millisecond.
  void pass(std::int64_t duration_ms);
  /// The same up to the end of the next tick, but not beyond `end_unix_ms`.
  void step(std::int64_t end_unix_ms);
  /// For how long there has been no event.
  [[nodiscard]] std::int64_t idle_ms() const { return now_ - last_event_unix_ms_; }

  [[nodiscard]] std::int64_t now() const { return now_; }
  [[nodiscard]] const core::table_reader& tables() const { return tables_; }
  [[nodiscard]] const core::machine& rules() const { return leader_; }

  struct task_row {
    std::uint64_t id = 0;
    v1::TaskStatus status;
  };
  /// The tasks that clients can see, including plans, steps and items.
  [[nodiscard]] std::vector<task_row> tasks() const;
  /// All entries of a task's journal, on one page. Empty if there is no such task.
  [[nodiscard]] v1::JournalPage journal(std::uint64_t task) const;

  /// Each is called after every command, and must not apply one.
  std::vector<std::function<void(const core::effects&)>> observers;
  /// Called after every tick. It may apply commands.
  std::function<void()> after_tick = [] {};

 private:
  v1::Outcome apply_on_both(const v1::Command& command, core::effects& out);
  [[nodiscard]] std::int64_t next_due() const { return leader_.next_due_unix_ms(tables_); }

  dice& random_;
  transcript& log_;
  std::int64_t now_;
  std::int64_t last_event_unix_ms_ = now_;
  std::uint64_t commands_ = 0;
  bool is_space_short_ = false;
  core::memory_tables tables_;
  core::machine leader_;
  core::memory_tables follower_tables_;
  core::machine follower_;
};

}  // namespace hive::test::mixed
