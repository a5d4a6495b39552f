#include "core/files/hold_sweep.hpp"

#include <cstdint>
#include <optional>
#include <string>

#include "core/files/holding_transaction.hpp"
#include "core/files/trees.hpp"
#include "core/state/row_budget.hpp"
#include "core/tables/scans.hpp"
#include "core/tables/worded_rows.hpp"

namespace hive::core {
namespace {

// What one command reads. Both are part of the rules.
constexpr std::uint64_t hold_sweep_rows_max = 5'000;
constexpr std::uint64_t hold_sweep_bytes_max = 4ULL << 20U;

/// One command's part of the sweep.
class hold_sweep {
 public:
  hold_sweep(context& on, std::string_view row) : on_(on), stage_(read_number(row, 0, 1)), from_(row.substr(1)) {}

  void run() {
    do {
      if (advance()) continue;
      ++stage_;
      from_.clear();
    } while (stage_ <= unused_trees_stage && !has_read_enough() && !is_budget_spent(on_));
    if (stage_ > unused_trees_stage) {
      on_.tables.erase(table::meta, hold_sweep_key);
      return;
    }
    on_.tables.put(table::meta, hold_sweep_key, static_cast<char>(stage_) + from_);
    arm_timer(on_, on_.now, timer_kind::files, 0, std::string(1, static_cast<char>(file_timer::hold_sweep)));
  }

 private:
  [[nodiscard]] bool has_read_enough() const { return rows_ >= hold_sweep_rows_max || bytes_ >= hold_sweep_bytes_max; }

  /// Makes some progress. False at the end of the stage.
  bool advance() {
    if (stage_ < old_holds_stage) return hold_next_row(holding_tables.at(stage_));
    return stage_ == old_holds_stage ? drop_next_old_hold() : arm_next_tree();
  }

  /// Reads on to the next row that names files.
  bool hold_next_row(table where) {
    tree_set trees;
    std::string last;
    bool is_at_end = true;
    on_.tables.scan(where, from_, [&](std::string_view at, std::string_view row) {
      ++rows_;
      // Versions may word messages differently, and must all stop at the same row.
      bytes_ += may_have_wording(where, row) ? without_wording(where, row).size() : row.size();
      trees = files_named_by(where, at, row);
      is_at_end = trees.empty() && !has_read_enough();
      if (!is_at_end) last = at;
      return is_at_end;
    });
    if (is_at_end) return false;
    from_ = last + '\0';
    if (!trees.empty()) set_holds(on_, owner_of_row(where, last), trees);
    return true;
  }

  bool drop_next_old_hold() {
    const auto hold = next_key(table::file_owner);
    if (!hold || static_cast<owner_kind>(hold->front()) == owner_kind::row) return false;  // these come last
    const std::string owner = hold->substr(0, hold->size() - hash_digits);
    if (const auto address = row_of_owner(owner)) {  // level 20 kept the holds of a result that a retry had erased
      set_holds(on_, owner, files_named_by_owner(on_.tables, owner));
      from_ = owner + '\xff';
      bytes_ += on_.tables.get(address->where, address->at).value_or("").size();
      return true;
    }
    // One at a time, because a journal may have held any number of files.
    on_.tables.erase(table::file_owner, *hold);
    on_.tables.erase(table::file_tree_use, joined(hold->substr(owner.size()), owner));
    return true;
  }

  /// The timers that fired during the earlier stages have collected nothing.
  bool arm_next_tree() {
    const auto tree = next_key(table::file_tree);
    if (tree && !has_key_with(on_.tables, table::file_tree_use, *tree))
      arm_file_timer(on_, on_.now, file_timer::tree, *tree);
    return tree.has_value();
  }

  std::optional<std::string> next_key(table where) {
    auto found = first_key(on_.tables, where, from_);
    if (found) from_ = *found + '\0';
    ++rows_;
    return found;
  }

  context& on_;
  std::size_t stage_;
  std::string from_;
  std::uint64_t rows_ = 0;
  std::uint64_t bytes_ = 0;
};

}  // namespace

void start_hold_sweep(context& on) { hold_sweep{on, key{}.u8(0)}.run(); }

void continue_hold_sweep(context& on) {
  if (const auto row = on.tables.get(table::meta, hold_sweep_key)) hold_sweep{on, *row}.run();
}

}  // namespace hive::core
