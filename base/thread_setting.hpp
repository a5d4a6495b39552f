#pragma once

#include <utility>

namespace hive {

/// Gives a setting a value in its thread while the object lives, and then restores the previous value.
/// `Tag` tells the settings apart. `Default` applies in a thread that has no such object.
template <class Tag, auto Default>
class thread_setting {
 public:
  using value_type = decltype(Default);

  explicit thread_setting(value_type value) : outer_(std::exchange(stored(), value)) {}
  thread_setting(const thread_setting&) = delete;
  thread_setting& operator=(const thread_setting&) = delete;
  thread_setting(thread_setting&&) = delete;
  thread_setting& operator=(thread_setting&&) = delete;
  ~thread_setting() { stored() = outer_; }

  [[nodiscard]] static value_type current() { return stored(); }

 private:
  static value_type& stored() {
    thread_local value_type value = Default;
    return value;
  }

  value_type outer_;
};

}  // namespace hive
