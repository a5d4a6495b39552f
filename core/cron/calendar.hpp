#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "base/result.hpp"
#include "core/cron/cron_line.hpp"
#include "core/cron/time_zone.hpp"
#include "hive/v1/schedule.pb.h"

namespace hive::cron {

constexpr int lines_max = 16;
constexpr std::int64_t every_ms_min = 1'000;

/// All times of a schedule. Immutable; thread-safe.
///
/// A cron line whose hour field begins with `*` fires at each local time as it comes: none in a gap of daylight saving,
/// and both where the clock shows an hour twice. Any other fires once for what the clock shows: at the first moment
/// after the gap that it falls into, and the first time of two.
class calendar {
 public:
  /// What `cron`, `time_zone`, `every_ms`, `offset_ms` and `end_unix_ms` say. invalid_argument names the field.
  static result<calendar> make(const v1::ScheduleSpec& spec);
  calendar(const cron_line& line, time_zone zone) : lines_{line}, zone_(std::move(zone)) {}

  /// The first time after this one, in ms since 1970; nothing if there is none any more. Takes microseconds.
  [[nodiscard]] std::optional<std::int64_t> next(std::int64_t after_unix_ms) const;
  /// How many there are after `after` up to and with `until`; no more than `count_max` are counted one by one.
  [[nodiscard]] std::uint64_t count(std::int64_t after_unix_ms, std::int64_t until_unix_ms,
                                    std::uint64_t count_max) const;

  /// The local times of the year to come that its lines name, and that do not exist or come twice: one sentence each.
  [[nodiscard]] std::vector<std::string> surprises(std::int64_t now_unix_ms) const;

  [[nodiscard]] const time_zone& zone() const { return zone_; }

 private:
  calendar() = default;

  [[nodiscard]] std::optional<std::int64_t> next_of_line(const cron_line& line, std::int64_t after_s) const;

  std::vector<cron_line> lines_;
  time_zone zone_;
  std::int64_t every_ms_ = 0;
  std::int64_t offset_ms_ = 0;
  std::int64_t end_unix_ms_ = 0;
};

}  // namespace hive::cron
