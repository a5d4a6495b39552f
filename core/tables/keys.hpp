#pragma once

#include <array>
#include <cstdint>
#include <string_view>

namespace hive::core {

/// Builds a key on the stack: fixed-width big-endian integers and bytes, one after the other.
class key {
 public:
  static constexpr std::size_t bytes_max = 160;

  key& u8(std::uint8_t value) { return number(value, 1); }
  key& u32(std::uint32_t value) { return number(value, 4); }
  key& u64(std::uint64_t value) { return number(value, 8); }
  /// So that a higher priority sorts first.
  key& inverted_priority(std::int32_t priority) { return u32(~(static_cast<std::uint32_t>(priority) ^ 0x80000000U)); }
  /// A time that is negative sorts as 0.
  key& time(std::int64_t unix_ms) { return u64(unix_ms < 0 ? 0 : static_cast<std::uint64_t>(unix_ms)); }
  /// Cut at bytes_max: callers bound names long before.
  key& bytes(std::string_view text) {
    const std::size_t count = text.size() < bytes_max - size_ ? text.size() : bytes_max - size_;
    text.copy(data_.data() + size_, count);
    size_ += count;
    return *this;
  }

  [[nodiscard]] std::string_view view() const { return {data_.data(), size_}; }
  operator std::string_view() const { return view(); }  // NOLINT(google-explicit-constructor)

 private:
  key& number(std::uint64_t value, std::size_t width) {
    for (std::size_t i = 0; i < width; ++i) {
      data_[size_ + i] = static_cast<char>(static_cast<unsigned char>(value >> (8 * (width - 1 - i))));
    }
    size_ += width;
    return *this;
  }

  std::array<char, bytes_max + 8> data_{};
  std::size_t size_ = 0;
};

// Rows of table::idempotency.
inline key task_idempotency_key(std::string_view name) { return key{}.bytes("t").bytes(name); }
inline key plan_idempotency_key(std::string_view name) { return key{}.bytes("p").bytes(name); }

/// Reads the big-endian integer of `width` bytes at `offset`; 0 if the text is too short.
constexpr std::uint64_t read_number(std::string_view text, std::size_t offset, std::size_t width) {
  if (text.size() < offset + width) return 0;
  std::uint64_t value = 0;
  for (std::size_t i = 0; i < width; ++i) value = (value << 8U) | static_cast<unsigned char>(text[offset + i]);
  return value;
}
constexpr std::uint32_t read_u32(std::string_view text, std::size_t offset) {
  return static_cast<std::uint32_t>(read_number(text, offset, 4));
}
constexpr std::uint64_t read_u64(std::string_view text, std::size_t offset) { return read_number(text, offset, 8); }

/// What a timer does when it is due. Values are stored: never renumber, and never reuse 46.
enum class timer_kind : std::uint8_t {
  ready = 1,               // task: scheduled -> queued
  queue_timeout = 2,       // task
  run_timeout = 3,         // task
  total_timeout = 4,       // task
  cancel_grace = 5,        // task: end it although its worker has not confirmed
  retention = 6,           // task: purge; a plan's parent purges its plan
  plan_deadline = 7,       // plan
  plan_sweep = 8,          // plan: go on with PlanStatus.sweep
  plan_upload = 9,         // plan: drop it if it is still staged
  release = 10,            // task (a completed step): go on with releasing its dependents
  event_retention = 11,    // id 0: purge old events
  worker_retention = 12,   // worker: purge its record if it is still lost or gone
  token_expiry = 13,       // value: the key of the token; id: its first 8 bytes
  array_sweep = 14,        // array: go on with Array.sweep
  limit_key = 15,          // value: its row in table::limit_key; id: a hash of it
  schedule_start = 16,     // schedule: start what waits, if nothing that it made runs any more
  hold_retention = 17,     // value: the name of a hold that was released; id: a hash of it
  queue_sort = 18,         // value: a key of table::ready | queue: go on from there; id: a hash of it
  plan_line = 20,          // value: a key of table::plan_line: start the plans from there on that fit; id: a hash of it
  bulk_change = 19,        // bulk change: go on with it, or forget it
  journal_due = 21,        // task: close the waits of its journal that are due, and go on with a cancel or a copy
  journal_purge = 22,      // task: erase the journals that it no longer has
  child_sweep = 23,        // task: cancel its children; value: the range of their ids that is left
  child_end = 24,          // task: a sub-plan has ended
  sub_plan = 25,           // task: bring a step and its sub-plan into agreement, or purge a sub-plan without a step
  sub_plan_sweep = 26,     // plan; value: a task: do that for the plan's running sub-plans from that task on
  signal_wait = 27,        // value: the prefix of rows in table::signal_wait: hand out signals; id: a hash of it
  files = 28,              // value: a file_timer (core/records/file_rows.hpp) and what it is about
  call_expiry = 29,        // id 0: forget the oldest calls
  recovery = 40,           // task: fail it because a rule has thrown; value: see core/recovery/failed_rules.cpp
  array_gather = 41,       // array: go on gathering the outputs of its items
  ancestor_check = 42,     // plan or task: release what was held for a canceled or paused ancestor, if that is over
  family_turn = 43,        // outermost task: release throttled work of its family
  sender_key_expiry = 44,  // id 0: forget the oldest keys of table::sender_key
  stream_trim = 45,        // task: erase the stream items that it no longer keeps
  ask_check = 47,          // task: fail the asks that it can no longer answer
  drain_sweep = 48,        // task: wake the idle entities of draining versions, from this id on
  purged_stream = 49,      // value: a unique key: forget its row in table::purged_stream; id: a hash of it
};

/// A row of table::timer, in the order in which they are due.
inline key timer_key(std::int64_t due_unix_ms, timer_kind kind, std::uint64_t id) {
  return key{}.time(due_unix_ms).u8(static_cast<std::uint8_t>(kind)).u64(id);
}

}  // namespace hive::core
