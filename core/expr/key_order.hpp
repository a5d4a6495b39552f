#pragma once

#include <utility>

namespace hive::expr {

/// While an active scope lives, maps that its thread reads from JSON remember the order of their keys, and are written
/// in that order again. Plans with guarded steps pass users' data on in this way. Other plans sort the keys.
class key_order_scope {
 public:
  explicit key_order_scope(bool is_active) : outer_(std::exchange(flag(), is_active)) {}
  key_order_scope(const key_order_scope&) = delete;
  key_order_scope& operator=(const key_order_scope&) = delete;
  key_order_scope(key_order_scope&&) = delete;
  key_order_scope& operator=(key_order_scope&&) = delete;
  ~key_order_scope() { flag() = outer_; }

  [[nodiscard]] static bool is_active() { return flag(); }

 private:
  static bool& flag() {
    thread_local bool is_active = false;
    return is_active;
  }

  bool outer_;
};

}  // namespace hive::expr
