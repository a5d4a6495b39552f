#pragma once

#include <map>
#include <stdexcept>
#include <string>
#include <string_view>

#include "core/tables/table.hpp"
#include "hive/v1/task.pb.h"

namespace hive::test {

/// Makes the rule throw that creates a task with "poison" in its unique key, after it has written rows. By what it
/// reads from a transaction: what a leader writes gets there only when it is committed.
class poison {
 public:
  /// Sets the idempotency key, and the same unique key if it has "poison" in it.
  static void set_key(v1::TaskSpec& spec, const std::string& key) {
    spec.set_idempotency_key(key);
    if (key.find("poison") == std::string::npos) return;
    spec.mutable_unique()->set_key(key);
    spec.mutable_unique()->set_lasting(v1::Unique::ACTIVE);
    spec.mutable_unique()->set_on_conflict(v1::Unique::RETURN);
  }

  void on_get(core::table where, std::string_view key) {
    if (where != core::table::unique || key.find("poison") == std::string_view::npos) return;
    // First it looks for a task with this key, then for the row that it is about to replace.
    if (++reads_[std::string{key}] == 2) throw std::logic_error("thrown by the test");
  }

 private:
  std::map<std::string, int> reads_;
};

}  // namespace hive::test
