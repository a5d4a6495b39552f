#pragma once

#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "base/ids.hpp"
#include "core/records/usage_changes.hpp"
#include "core/state/effects.hpp"
#include "core/tables/table.hpp"
#include "core/validation/limits.hpp"
#include "hive/v1/command.pb.h"

namespace hive::core {

/// How much a worker can take, as the tables say it. Zeros if it is not registered now.
struct worker_capacity {
  std::uint32_t slots = 0;
  std::uint32_t held = 0;     // its leases that take a slot; more than its slots if it has tasks in line
  bool is_accepting = false;  // false: it is draining

  friend bool operator==(const worker_capacity&, const worker_capacity&) = default;
};

class placement_view;  // core/admission/placement_view.hpp

/// The orchestration rules: a deterministic state machine over `table_transaction`.
///
/// apply() turns one command into an outcome, table writes and effects. No clock, random source,
/// thread, unordered iteration or floating point; time is Command.time_unix_ms. A refused command is
/// an outcome with a status, never an exception, and leaves no trace. So is one that breaks a rule of this program's
/// own (status internal): the log goes on, the same on every node. Only a store that cannot go on is thrown, as
/// table_error.
///
/// The machine keeps derived caches (signatures, which of them each worker matches, counters, next
/// ids). They are loaded from the tables and written back by flush(). Use: open a transaction,
/// apply() any number of commands, flush(), commit. If the commit fails, load() again from a fresh
/// snapshot before the next apply(). Not thread-safe: owned by the single writer.
class machine {
 public:
  /// `limits` hold until the tables say others: see are_limits_stored().
  explicit machine(core_limits limits = {}, std::uint16_t shard = 1);
  ~machine();
  machine(machine&&) noexcept;
  machine& operator=(machine&&) noexcept;

  /// For a node without a replicated log, where nobody compares digests: digest() is 0. A machine
  /// that was not told so starts a new digest at its next command on those tables.
  void skip_digest();

  /// Forgets everything cached and reads it anew. data_loss if a table cannot be understood.
  result<void> load(const table_reader& tables);

  v1::Outcome apply(const v1::Command& command, table_transaction& tables, effects& out);
  /// Set if the rule of the last apply() has thrown: the key of the timer at which it did, or an empty one.
  [[nodiscard]] const std::optional<std::string>& failed_at() const;
  /// With failed_at(): the task that the rule was working on, if any.
  [[nodiscard]] task_id failed_task() const;
  /// Does what apply() has left on a machine where the rule has thrown, without running it. `timer` and `task` are that
  /// machine's failed_at() and failed_task().
  void skip(const v1::Command& command, std::string_view timer, table_transaction& tables, effects& out,
            task_id task = {});

  /// Rows that the last apply() has written or erased.
  [[nodiscard]] std::uint64_t rows_written() const;

  /// Writes the changed counters and ids, and the newest events. Call once before each commit.
  void flush(table_transaction& tables);

  /// True if an offer of slots to this worker would lease at least one task that asks for no resources.
  [[nodiscard]] bool has_ready_for(worker_id worker) const;

  /// O(log workers).
  [[nodiscard]] worker_capacity capacity_of(worker_id worker) const;
  /// All whose capacity the last apply() has changed; maybe others, and some more than once.
  [[nodiscard]] const std::vector<worker_id>& changed_workers() const;

  /// Some queue says of retries or time-outs what its tasks do not say.
  [[nodiscard]] bool has_queue_defaults() const;

  /// Ready tasks and items that no limit and no queue holds up. O(1).
  [[nodiscard]] std::uint64_t startable() const;

  /// Tells the leader which workers to make offers to for tasks with resource requests or preferences.
  [[nodiscard]] placement_view placement() const;

  /// The figures of queues and limits that have changed since the last call; after load(), all of them.
  [[nodiscard]] usage_changes take_usage_changes();

  /// How often the rules have looked at a signature: lets tests count work that reads no table.
  [[nodiscard]] std::uint64_t signature_visits() const;

  /// Due time of the first timer, or -1 if there is none.
  [[nodiscard]] std::int64_t next_due_unix_ms(const table_reader& tables) const;

  /// When the next time of a schedule starts, or -1 if none has one. O(1) unless that has changed.
  [[nodiscard]] std::int64_t next_schedule_unix_ms(const table_reader& tables) const;

  /// Time of the newest command that changed something; 0: there was none.
  [[nodiscard]] std::int64_t applied_unix_ms() const;

  /// Those that the rules use now.
  [[nodiscard]] const core_limits& limits() const;
  /// Of the rules that apply: see core/state/rules_level.hpp. 0 in a new folder, until the first raise.
  [[nodiscard]] std::uint32_t rules_level() const;
  /// A hash of all that commands have written since the level was last raised, in order. It is the same on every
  /// machine that has applied the same log, whenever it was loaded and flushed.
  [[nodiscard]] std::uint64_t digest() const;
  /// The limits came from the command SetLimits, so every machine with these tables uses the same ones.
  [[nodiscard]] bool are_limits_stored() const;

 private:
  struct state;
  std::unique_ptr<state> state_;
};

}  // namespace hive::core
