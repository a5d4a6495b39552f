#pragma once

#include <compare>
#include <cstdint>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <string_view>
#include <vector>

#include "client/durable/journal_copy.hpp"

namespace hive::durable {

/// Keeps the open undo blocks in the journal, so that changed code cannot lose an undo that the run still owes. A memo
/// says how many equal blocks are open, and replaces the earlier ones about them. Not thread-safe.
class undo_blocks {
 public:
  undo_blocks(const journal_copy& journal, const v1::JournalPage& page);

  /// Blocks with equal names and arguments stand in for each other. `arguments` is JSON.
  void enter(std::string_view undo, std::string_view arguments);
  /// Ends the newest block. `is_past`: an earlier attempt has gone on from here, and so would have recorded this end if
  /// its code had had it.
  void leave(bool is_past);
  [[nodiscard]] bool has_open() const { return !entered_.empty(); }

  /// Describes a block that the journal has open, and the code has not. Only the first call compares them.
  std::optional<std::string> judge();
  /// Adds the memos that bring the journal up to date.
  void take_records(std::vector<v1::JournalRecord>& records);

 private:
  struct block {
    std::string name;  // of its memos
    std::string digest;

    auto operator<=>(const block&) const = default;
  };
  struct tally {
    std::uint32_t open = 0;
    std::uint32_t recorded = 0;
    std::uint32_t owed = 0;  // the recorded ones that the code must still have open
    bool is_new = false;     // the journal lacks it, although the run had not gone past its end
  };

  std::map<block, tally> blocks_;
  std::vector<block> entered_;
  std::set<block> unsent_;                            // their counts may differ from the recorded ones
  std::map<std::string, std::uint32_t> memo_counts_;  // by name
  std::uint32_t gaps_ = 0;                            // the numbers that retries have removed
  bool is_judged_ = false;
};

}  // namespace hive::durable
