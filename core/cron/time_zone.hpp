#pragma once

#include <cstdint>
#include <memory>
#include <string>
#include <string_view>
#include <vector>

#include "base/result.hpp"

namespace hive::cron {

/// A part of a zone's time with one offset, in seconds since 1970.
struct zone_span {
  std::int64_t begin = 0;
  std::int64_t end = 0;     // the next one begins
  std::int64_t offset = 0;  // local time less UTC
};

struct zone_rules;

/// The clock of a place, by the time zone data of this machine. Cheap to copy; thread-safe.
class time_zone {
 public:
  /// "Europe/Berlin"; empty is UTC. invalid_argument: there is no such zone; failed_precondition: this machine has no
  /// time zone data (see zone_files.hpp).
  static result<time_zone> find(std::string_view name);
  /// One that needs no data of this machine. `spans`: not empty, ascending; their ends are not read. The first one
  /// holds before its beginning too, and the last one for ever.
  static time_zone of(std::vector<zone_span> spans);

  [[nodiscard]] zone_span at(std::int64_t unix_s) const;
  /// When the clock shows this: the first time if it does so twice; if it never does, the first moment after the gap.
  [[nodiscard]] std::int64_t first_moment(std::int64_t local_s) const;

  /// RFC 3339: "2027-03-28T03:00:00+02:00"; "Z" behind a time of UTC. With milliseconds only if there are some.
  [[nodiscard]] std::string text_of(std::int64_t unix_ms) const;

 private:
  std::shared_ptr<const zone_rules> data_;  // neither of them: UTC
  std::shared_ptr<const std::vector<zone_span>> spans_;
};

}  // namespace hive::cron
