#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

#include "base/result.hpp"

namespace hive::cron {

/// Minutes since 1970-01-01 00:00 on the clock of a place, which knows nothing of its time zone.
using local_minute = std::int64_t;

/// A cron line: minute, hour, day of the month, month and day of the week, or a name such as @daily. Immutable.
///
/// A field is a list of values, ranges and steps: "0", "8-17", "*/15", "10-50/20", "MON,WED-FRI"; `L` is the last day
/// of the month, and both 0 and 7 are Sunday. If neither the day of the month nor that of the week begins with `*`,
/// either is enough; else both must fit. Also allowed are `?` for `*`, "5/15", "*/60", and a first field
/// `CRON_TZ=ZONE` or `TZ=ZONE`.
class cron_line {
 public:
  /// invalid_argument names the field of the line and says what it may be. A line that no day fits (30 February) is
  /// refused as well.
  static result<cron_line> parse(std::string_view text);

  /// The first minute from `from` on that fits; nothing if there is none in the 50 years to come. O(days in between).
  [[nodiscard]] std::optional<local_minute> next(local_minute from) const;
  /// How many fit from `from` to before `to`. O(days in between).
  [[nodiscard]] std::uint64_t count(local_minute from, local_minute to) const;
  /// Whether its hour field begins with `*`: it is about how much time passes, not about what the clock shows.
  [[nodiscard]] bool is_hourly() const { return is_hourly_; }
  /// The zone that its prefix names; empty without one.
  [[nodiscard]] const std::string& zone_name() const { return zone_name_; }

 private:
  cron_line() = default;

  /// `day`: days since 1970.
  [[nodiscard]] bool fits_day(std::int64_t day) const;
  /// The first minute of a day, from this one on, that fits.
  [[nodiscard]] std::optional<int> next_of_day(int minute_of_day) const;

  std::uint64_t minutes_ = 0;  // bit 0: minute 0, and so on
  std::uint64_t hours_ = 0;
  std::uint64_t days_ = 0;  // bit 1: the 1st
  std::uint64_t months_ = 0;
  std::uint64_t weekdays_ = 0;  // bit 0: Sunday
  std::string zone_name_;
  bool has_last_day_ = false;
  bool is_either_day_enough_ = false;
  bool is_hourly_ = false;
};

}  // namespace hive::cron
