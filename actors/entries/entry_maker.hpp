#pragma once

#include <array>
#include <cstdint>
#include <deque>
#include <memory>
#include <optional>
#include <set>
#include <string>
#include <string_view>
#include <vector>

#include "actors/entries/credit_book.hpp"
#include "actors/entries/directed_offers.hpp"
#include "actors/entries/entry_machine.hpp"
#include "actors/entries/offer_window.hpp"
#include "actors/entries/seed_source.hpp"
#include "persistence/recent/overlay.hpp"

namespace hive {

/// All that a node has only while it leads: sessions, their credit, and the entries that are not committed yet. It ends
/// with the leadership.
///
/// An entry is executed while it is made: the node's own commands, the requests, and then offers of free slots for what
/// is ready behind them. So a task is leased in the entry that creates it, and a step in the one that ends the last it
/// needs. Limits are commands too: the settings of the node that makes entries are those that count, on all nodes.
/// Owned by the writer; single-threaded.
class entry_maker {
 public:
  /// When an entry is committed.
  enum class commitment : std::uint8_t {
    with_cycle,   // it is executed in the cycle's transaction
    by_majority,  // its rows wait in memory, where only the entries behind it see them
  };
  /// So many entries may be on their way to a majority, unless they have so many bytes.
  static constexpr std::size_t flight_entries_max = 2;
  static constexpr std::uint64_t flight_bytes_max = 4ULL << 20;

  /// `machine` has applied all that is in the log.
  entry_maker(service_context_ptr context, entry_machine& machine, commitment when);
  entry_maker(entry_maker&&) = delete;
  /// Nobody has a session afterwards.
  ~entry_maker();

  /// Another entry may be made. Not while those in flight may fill the store: they have been admitted without each
  /// other.
  [[nodiscard]] bool has_room() const;
  /// Makes and executes the next entry, behind the tables and the entries in flight. False: there is nothing to do.
  /// New work is refused with `refusal`, if there is one. `known_rules`: the newest level that all members know, to
  /// which it raises the rules; 0: not known. Throws core::table_error; roll_back() has the requests then.
  /// Leaves in `batch` the requests that must wait for the next entry, because this one has written enough.
  bool make(std::vector<pending_write>& batch, const std::optional<error>& refusal, std::uint32_t known_rules,
            core::table_transaction& tables);
  /// The entry that was made last, as it stands in the log; once, and only by_majority.
  [[nodiscard]] std::string take_payload() { return std::move(payload_); }
  /// Tasks are left that a worker with credit would take: the last entry had reached a limit.
  [[nodiscard]] bool has_more() const { return has_more_; }

  [[nodiscard]] bool has_in_flight() const { return !flight_.empty(); }
  /// Whether this entry of the log is the oldest one in flight.
  [[nodiscard]] bool is_oldest(std::string_view payload) const;
  /// The oldest entry in flight is committed: its rows go into the tables, and its result to the machine.
  void commit_oldest(core::table_transaction& tables);

  /// The cycle is committed: roll_back() takes nothing back of it.
  void settle();
  /// Gives up the entries in flight, and what this cycle has done to the credit; their requests. Once the machine is
  /// loaded again comes reload().
  [[nodiscard]] std::vector<pending_write> roll_back();
  void reload();

  /// The connection of a session is gone: nothing is offered to it. Between two cycles.
  void suspend(worker_id worker, session_number session);
  [[nodiscard]] const credit_book& book() const { return book_; }
  /// How much the followers that a quorum needs can store before they refuse new work.
  void note_peers_spare_bytes(std::uint64_t bytes) { peers_spare_bytes_ = bytes; }

 private:
  struct entry {
    std::uint64_t number = 0;
    std::size_t bytes = 0;                       // of its payload
    std::unique_ptr<persistence::overlay> rows;  // null: they are in the cycle's transaction
    entry_result result;
  };
  struct draft;

  [[nodiscard]] std::vector<v1::Command> own_commands(std::uint32_t known_rules) const;
  [[nodiscard]] std::int64_t unnoted_gap_ms() const;
  [[nodiscard]] std::vector<credit_book::offer> plan_offers(std::uint64_t tasks_max) const;
  /// Whether the entry may have taken this store, or that of a needed follower, to the size at which it refuses new
  /// work.
  [[nodiscard]] bool uses_up_space(draft& made) const;
  [[nodiscard]] bool has_written_enough(draft& made) const;
  [[nodiscard]] bool defers_report(draft& made, const v1::Command& command) const;
  [[nodiscard]] bool takes_offer(const draft& made) const;
  void execute_requests(draft& made, const std::optional<error>& refusal);
  void execute_offers(draft& made);
  /// False if the entry has reached a limit.
  bool execute_directed_offers(draft& made);
  /// Adds the size of its assignments to the draft.
  v1::Outcome execute_offer(draft& made, v1::Command& command);
  v1::Outcome execute(draft& made, v1::Command& command, bool has_session = false);

  const service_context_ptr context_;
  entry_machine& machine_;
  const commitment commitment_;
  credit_book book_;
  directed_offers directed_{book_};
  offer_window window_;
  seed_source seeds_;
  std::deque<entry> flight_;  // the oldest first
  std::string payload_;
  std::set<worker_id> satisfied_;  // took less than they were offered, and nothing has changed since
  worker_id left_out_;             // whose offer was the first that an entry had no room for: the next one begins there
  std::uint64_t peers_spare_bytes_ = UINT64_MAX;
  /// What the newest entries have written. A follower acknowledges an entry before it applies it, so its report of its
  /// room may lack them.
  std::array<std::uint64_t, flight_entries_max + 2> recent_bytes_{};
  bool has_more_ = false;
  bool has_more_directed_ = false;  // the next entry has directed offers to make, even without requests
  bool had_more_ = false;           // as of the last cycle that was committed
  bool were_own_refused_ = false;   // commands of the node itself
};

}  // namespace hive
