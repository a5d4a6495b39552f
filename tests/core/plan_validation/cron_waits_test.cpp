#include "core/plan_validation/cron_waits.hpp"

#include <catch2/catch.hpp>

#include "core/cron/calendar.hpp"

using namespace hive;

TEST_CASE("a wait for a cron line ends when a schedule would fire, by the offsets that its step has") {
  const std::string zone = GENERATE("", "Europe/Berlin", "America/Santiago", "Australia/Lord_Howe");
  const std::string line = GENERATE("30 2 * * *", "0 0 * * *", "*/45 * * * *", "0 9 * * MON-FRI");
  v1::ScheduleSpec schedule;
  schedule.add_cron(line);
  schedule.set_time_zone(zone);
  const auto times = cron::calendar::make(schedule);
  REQUIRE(times);
  v1::PlanStep step;
  step.mutable_wait()->set_until_cron(line);
  step.mutable_wait()->set_time_zone(zone);
  core::add_zone_offsets(step);
  step.mutable_wait()->set_time_zone("unknown to this member");
  constexpr std::int64_t year_2027 = 1'798'761'600'000;
  for (std::int64_t hour = 0; hour < 365 * 24; hour += 5) {
    const std::int64_t now = year_2027 + hour * 3'600'000;
    CAPTURE(zone, line, now);
    REQUIRE(core::end_of_cron_wait(step, now) == times->next(now).value());
  }
}
