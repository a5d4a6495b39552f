#pragma once

#include <utility>

namespace hive::expr {

/// While a scope lives, maps that its thread reads from JSON remember the order of their keys, and are written in that
/// order again. A running plan passes users' data on in this way. Elsewhere, as in a task array, the keys are sorted.
class key_order_scope {
 public:
  key_order_scope() : was_active_(std::exchange(stored(), true)) {}
  key_order_scope(const key_order_scope&) = delete;
  key_order_scope& operator=(const key_order_scope&) = delete;
  key_order_scope(key_order_scope&&) = delete;
  key_order_scope& operator=(key_order_scope&&) = delete;
  ~key_order_scope() { stored() = was_active_; }

  [[nodiscard]] static bool is_active() { return stored(); }

 private:
  static bool& stored() {
    thread_local bool value = false;
    return value;
  }

  bool was_active_;
};

}  // namespace hive::expr
