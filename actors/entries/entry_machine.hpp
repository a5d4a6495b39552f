#pragma once

#include <cstdint>
#include <string_view>
#include <utility>
#include <vector>

#include "actors/context/service_context.hpp"
#include "actors/entries/entry_result.hpp"
#include "core/machine/logged_entry.hpp"
#include "core/machine/machine.hpp"

namespace hive {

/// The state machine of a node behind its log. An entry is a batch of commands, executed in order in one transaction:
/// by the node that makes it while it does (entry_maker), by all others once it is committed. Owned by the writer;
/// single-threaded.
class entry_machine {
 public:
  explicit entry_machine(service_context_ptr context);
  entry_machine(entry_machine&&) = delete;

  /// Reads the machine's caches from the store. data_loss if the tables make no sense.
  result<void> load();
  /// What was executed is given up, so that the caches are ahead of the tables: load() comes first.
  void unload() { is_loaded_ = false; }
  [[nodiscard]] bool is_loaded() const { return is_loaded_; }

  /// The next command of an entry. Throws core::table_error, as the two below.
  v1::Outcome execute(const v1::Command& command, core::table_transaction& tables, entry_result& entry);
  /// After its last one: the tables hold all that a machine is loaded from.
  void finish(core::table_transaction& tables, entry_result& entry);
  /// An entry that is committed and was not executed here. data_loss if it cannot be read, and as a contradiction.
  void apply(std::uint64_t index, std::string_view payload, core::table_transaction& tables);
  /// An entry that was executed here is committed, and its rows are in the transaction of the cycle.
  void add(entry_result&& entry);

  /// The entries of this cycle, in the order of the log.
  [[nodiscard]] const std::vector<entry_result>& applied() const { return applied_; }
  [[nodiscard]] std::vector<entry_result> take_applied() { return std::exchange(applied_, {}); }
  /// The cycle that has applied this entry is committed: tells what other actors go by without asking.
  void publish(const entry_result& entry);

  /// For an entry of this node: no other one of this start has it.
  [[nodiscard]] std::uint64_t take_number() { return ++last_number_; }
  /// Behind the last entry that was applied.
  [[nodiscard]] const state_summary& state() const { return state_; }
  /// Behind the last command that was executed.
  [[nodiscard]] const core::machine& rules() const { return machine_; }
  /// Whether this node makes entries: who begins to takes in what the wall clocks are ahead of the log.
  void keep_time(bool is_leader);

 private:
  void note(const v1::Command& command, const v1::Outcome& outcome, entry_result& entry) const;
  [[nodiscard]] state_summary summarize(const core::table_reader& tables) const;
  void tell(const state_summary& state);

  service_context_ptr context_;
  core::machine machine_;
  bool is_loaded_ = false;
  state_summary state_;
  std::uint32_t told_rules_ = 0;  // of the last line in the log
  std::uint64_t last_number_ = 0;
  std::vector<entry_result> applied_;
};

}  // namespace hive
