#pragma once

#include <algorithm>
#include <cstdint>

#include "core/machine/machine.hpp"
#include "core/state/row_budget.hpp"

namespace hive::core {

/// Bounds the large changes of one entry, such as a list of plans to cancel. Once its commands have used up one budget
/// together, the others get a small one. The leader writes that decision into each command, so all members agree.
class entry_budget {
 public:
  /// Call before the command is applied. A tick keeps its budget, because it does what the others have left.
  void assign(v1::Command& command) const {
    command.set_has_small_budget(rows_ >= command_budget_rows && !command.has_tick());
  }
  /// Call after `rules` has applied a command. Small commands are free, however many there are.
  void count(const machine& rules) { rows_ += std::max(rules.rows_written(), small_budget_rows) - small_budget_rows; }

 private:
  std::uint64_t rows_ = 0;
};

}  // namespace hive::core
