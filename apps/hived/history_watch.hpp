#pragma once

#include <array>
#include <cstdint>

#include "actors/context/service_context.hpp"
#include "base/periodic.hpp"
#include "core/queries/history_census.hpp"

namespace hive::apps {

/// Keeps service_context::history up to date, so that a status call reads no history. The context outlives this object.
class history_watch {
 public:
  explicit history_watch(service_context& context);

 private:
  void look();
  void measure();

  service_context& context_;
  v1::HistoryDepth depth_;
  core::history_census census_;
  bool is_measuring_ = false;
  int looks_to_rest_ = 0;
  std::array<std::uint64_t, 3> measured_tables_{};  // tells whether anything has changed since the last pass began
  periodic thread_;                                 // last, because it uses the other members
};

}  // namespace hive::apps
