#pragma once

#include <cstdint>

namespace hive::core {

/// The 12 random bytes with which a task's step keys begin. Messages hold them as two numbers, which cost no
/// allocation.
struct task_seed {
  std::uint64_t high = 0;
  std::uint32_t low = 0;

  [[nodiscard]] bool is_set() const { return high != 0 || low != 0; }
  friend bool operator==(const task_seed&, const task_seed&) = default;
};

template <class Message>
task_seed seed_of(const Message& message) {
  return {message.seed_high(), message.seed_low()};
}

template <class Message>
void set_seed(Message& message, task_seed seed) {
  message.set_seed_high(seed.high);
  message.set_seed_low(seed.low);
}

}  // namespace hive::core
