#pragma once

#include <map>
#include <stdexcept>
#include <string>
#include <string_view>

#include "core/tables/table.hpp"

namespace hive::test {

/// Makes the rule throw that creates a task with "poison" in its idempotency key, after it has written rows. By what it
/// reads from a transaction: what a leader writes gets there only when it is committed.
class poison {
 public:
  void on_get(core::table where, std::string_view key) {
    if (where != core::table::idempotency || key.find("poison") == std::string_view::npos) return;
    // First it looks for a task with this key, then for the row that it is about to replace.
    if (++reads_[std::string{key}] == 2) throw std::logic_error("thrown by the test");
  }

 private:
  std::map<std::string, int> reads_;
};

}  // namespace hive::test
