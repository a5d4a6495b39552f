#include <string>
#include <vector>

#include <catch2/catch.hpp>

#include "core/cron/calendar.hpp"

namespace {

/// The first 40 times in 2027, or why the schedule is refused.
std::string times_in_2027(const std::vector<std::string>& lines, const std::string& zone = {}) {
  hive::v1::ScheduleSpec spec;
  spec.mutable_cron()->Assign(lines.begin(), lines.end());
  spec.set_time_zone(zone);
  const auto times = hive::cron::calendar::make(spec);
  if (!times) return "refused: " + times.failure().message;
  std::string text;
  std::int64_t unix_ms = 1'798'761'600'000;
  for (int i = 0; i < 40; ++i) {
    unix_ms = times->next(unix_ms).value();
    text += times->zone().text_of(unix_ms) + " ";
  }
  return text;
}

}  // namespace

TEST_CASE("the cron spellings of other schedulers fire at the same times") {
  const auto [line, same, zone] = GENERATE(table<std::string, std::string, std::string>({
      {"0 1/6 * * *", "0 1,7,13,19 * * *", ""},
      {"0 1-23/24 * * *", "0 1 * * *", ""},
      {"*/60 * * * *", "0 * * * *", ""},
      {"0 */24 * * *", "0 0 * * *", ""},
      {"0 0 * * MON/2", "0 0 * * MON,WED,FRI", ""},
      {"0 0 ? * MON", "0 0 * * MON", ""},
      {"0 0 15 * ?", "0 0 15 * *", ""},
      {"CRON_TZ=Asia/Tokyo 0 6 * * *", "0 6 * * *", "Asia/Tokyo"},
      {"TZ=Europe/Berlin @monthly", "0 0 1 * *", "Europe/Berlin"},
  }));
  CAPTURE(line);
  CHECK_THAT(times_in_2027({line}), Catch::StartsWith("2027"));
  CHECK(times_in_2027({line}) == times_in_2027({same}, zone));
}

TEST_CASE("a schedule has one time zone, and utc may be written in lower case") {
  CHECK(times_in_2027({"@daily"}, "utc") == times_in_2027({"@daily"}));
  CHECK_THAT(times_in_2027({"CRON_TZ=Asia/Tokyo @daily"}, "Asia/Tokyo"),
             Catch::StartsWith("2027-01-02T00:00:00+09:00"));
  CHECK_THAT(times_in_2027({"CRON_TZ=Asia/Tokyo @daily"}, "Europe/Berlin"), Catch::Contains("the same time zone"));
  CHECK_THAT(times_in_2027({"CRON_TZ=Asia/Tokyo @daily", "@hourly"}), Catch::Contains("the same time zone"));
}
