#pragma once

#include <cstdint>
#include <optional>
#include <set>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include <caf/response_promise.hpp>

#include "actors/context/local_messages.hpp"
#include "actors/context/service_context.hpp"
#include "actors/writer/credit_book.hpp"
#include "core/machine/machine.hpp"

namespace hive {

/// A request, who waits for its answer, and what became of it: outcomes, or why nothing did.
struct pending_write {
  ledger_request_ptr request;
  caf::response_promise promise;
  std::vector<v1::Outcome> outcomes;
  std::optional<error> failure;
};

/// The state machine of a node behind its log of entries. An entry is a batch: requests of this node and offers of free
/// slots, applied in order in one transaction. Entries of this node are made here, one at a time; once one has its
/// place in the log it is applied here, and the outcomes find their way back to the requests. Limits are commands too:
/// the settings of the node that makes entries are those that count, on all nodes. Owned by the writer;
/// single-threaded.
class entry_machine {
 public:
  explicit entry_machine(service_context_ptr context);
  entry_machine(entry_machine&&) = delete;

  /// Reads the machine's caches from the store. data_loss if the tables make no sense.
  result<void> load();
  /// False after a cycle that failed: load() comes first.
  [[nodiscard]] bool is_loaded() const { return is_loaded_; }

  // ---- a cycle of the writer

  void begin(core::table_transaction& tables);
  /// Writes the caches; before the commit.
  void flush();
  /// Commands applied in this cycle.
  [[nodiscard]] std::size_t applied_commands() const { return applied_commands_; }
  /// After the commit: whoever pushes to sessions finds those that were opened, and slots as they are now.
  void settle();
  /// What the cycle's commands bring about, after the commit.
  [[nodiscard]] core::effects take_effects() { return std::exchange(effects_, {}); }
  /// Requests that were applied in this cycle, in order; after the commit.
  [[nodiscard]] std::vector<pending_write> take_finished() { return std::exchange(finished_, {}); }
  /// The cycle did not become durable: nothing of it has happened. Its requests, and those of an entry under way.
  [[nodiscard]] std::vector<pending_write> roll_back();
  /// Due time of the first timer as of the last flush; -1: none.
  [[nodiscard]] std::int64_t next_due_unix_ms() const { return next_due_unix_ms_; }
  /// When the next time of a schedule starts, as of the last flush; -1: none has one.
  [[nodiscard]] std::int64_t next_schedule_unix_ms() const { return next_schedule_unix_ms_; }

  // ---- entries of this node

  /// How its entries get their place in the log.
  enum class placement : std::uint8_t {
    at_once,  // applied right after it is made: what it makes ready is offered by the next one of the cycle
    later,    // after a trip to others: free slots are offered for what it makes ready, too
  };
  /// Makes the entry for these requests and for the offers that the present state calls for. False: there is nothing to
  /// do. Not while another one is under way. New work is refused with `refusal`, if there is one.
  bool make_entry(std::vector<pending_write>&& batch, placement where, const std::optional<error>& refusal);
  /// An entry of this node is on its way.
  [[nodiscard]] bool has_entry() const { return number_ != 0; }
  /// As it stands in the log.
  [[nodiscard]] std::string entry_payload() const;
  /// The entry has its place: applies it.
  void apply_entry();
  void tell_state(std::int64_t applied_unix_ms) const;
  /// The next entry of the log: this node's own or another's. Throws core::table_error, data_loss if it cannot be read.
  void apply(std::uint64_t index, std::string_view payload);
  /// The entry will not be applied, as far as this node can tell: its requests are handed back.
  [[nodiscard]] std::vector<pending_write> drop_entry();
  /// Tasks are left that a worker with credit would take: the cycle had reached a limit.
  [[nodiscard]] bool has_more() const { return has_more_; }

  // ---- sessions and time

  /// The connection of a session is gone: nothing is offered to it. Between two cycles.
  void suspend(worker_id worker, session_number session) {
    if (book_.is_current(worker, session)) book_.close(worker);
    book_.begin();  // or a cycle that fails before it begins would bring it back
  }
  /// Leadership has begun or ended: nobody has a session.
  void forget_sessions();
  /// Whether this node makes entries: who begins to takes in what the wall clocks are ahead of the log.
  void keep_time(bool is_leader);
  /// The newest level that all who apply this log know (0: not known): the next entry raises the rules to it.
  void know_rules(std::uint32_t level) { known_rules_ = level; }
  [[nodiscard]] std::uint32_t rules_level() const { return machine_.rules_level(); }
  /// Of the state behind the last entry; 0: none yet.
  [[nodiscard]] std::uint64_t digest() const { return machine_.digest(); }
  [[nodiscard]] const credit_book& book() const { return book_; }

 private:
  v1::Outcome apply_one(const v1::Command& command, bool has_session = false);
  void note_prefetch(const pending_write& write);
  void apply_write(pending_write& write, const std::vector<bool>& is_refused);
  void apply_offers();
  /// Whether an entry whose assignments have this size takes a further offer. The same on all members.
  [[nodiscard]] bool takes_offer(std::uint64_t entry_bytes) const;
  /// The size of this cycle's assignments from the one at `first` on.
  [[nodiscard]] std::uint64_t assigned_since(std::size_t first) const;
  /// Offers for what is ready, and for as many tasks as this entry is expected to make ready. `ending`: the leases that
  /// it is expected to end.
  void plan_offers(std::uint64_t tasks_expected, const credit_book::lease_counts& ending, std::int64_t now_unix_ms);
  void refuse_command(std::size_t write, std::size_t command, v1::Outcome&& outcome);
  void add_own_commands(std::int64_t now_unix_ms);

  service_context_ptr context_;
  core::machine machine_;
  credit_book book_{[this](worker_id worker) { return machine_.capacity_of(worker); }};
  bool is_loaded_ = false;
  std::int64_t next_due_unix_ms_ = -1;
  std::int64_t next_schedule_unix_ms_ = -1;
  bool were_own_refused_ = false;  // commands of the node itself, since load()
  std::uint32_t known_rules_ = 0;
  std::uint32_t told_rules_ = 0;  // of the last line in the log

  // the cycle
  core::table_transaction* tables_ = nullptr;
  core::effects effects_;
  std::vector<pending_write> finished_;
  std::size_t applied_commands_ = 0;
  std::int64_t applied_unix_ms_ = 0;  // time of the last one
  std::int64_t noted_gap_ms_ = 0;
  std::uint64_t leased_ = 0;
  std::uint64_t assigned_bytes_ = 0;
  bool has_more_ = false;
  bool had_more_ = false;  // as of the last commit

  // the entry
  std::uint64_t number_ = 0;  // 0: none
  std::uint64_t last_number_ = 0;
  placement placement_ = placement::at_once;
  std::vector<v1::Command> own_commands_;  // of the node itself, before the requests: a gap in time, the limits
  std::vector<pending_write> writes_;
  std::vector<std::vector<bool>> is_refused_;  // of each write, by command; empty: none is
  std::vector<v1::Command> offers_;
  worker_id left_out_;             // whose offer was the first that an entry had no room for: the next one begins there
  std::set<worker_id> satisfied_;  // took less than they were offered, and nothing has changed since
};

}  // namespace hive
