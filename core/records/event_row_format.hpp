#pragma once

#include <array>
#include <cstddef>
#include <cstdint>
#include <string>
#include <vector>

#include "hive/v1/event.pb.h"

/// The layout of a row with several events (docs/internals/storage.md#event-rows).
namespace hive::core {

/// The values in which similar events differ: time, task id, step index, wait_ms and total_ms.
using event_numbers = std::array<std::uint64_t, 5>;

/// An event in the form in which rows store it.
struct split_event {
  std::string pattern;  // the serialized event without its sequence number and `numbers`
  event_numbers numbers{};

  /// Reuses the memory of `pattern`. `event` is the same afterwards.
  void assign(v1::Event& event);
};

/// Builds a row. The same events always give the same bytes.
class event_row {
 public:
  /// Four rows fill a page of the data file. Only a row with a single event is larger.
  static constexpr std::size_t bytes_max = 1000;

  /// Returns false, and changes nothing, if the row has no room for the event. An empty row takes any event.
  bool add(const split_event& event);
  void clear();

  [[nodiscard]] const std::string& bytes() const { return bytes_; }

 private:
  struct pattern_place {
    std::size_t begin = 0;  // in bytes_
    std::size_t size = 0;
  };

  std::string bytes_;
  std::vector<pattern_place> patterns_;
  event_numbers last_{};
};

}  // namespace hive::core
