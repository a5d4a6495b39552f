// What becomes of times that have come: on time, late, and after a downtime.
#include "core/cron/firings.hpp"

#include <catch2/catch.hpp>

#include "base/time_text.hpp"

using namespace hive;

namespace {

constexpr std::int64_t minute_ms = 60'000;
constexpr std::int64_t hour_ms = 60 * minute_ms;
constexpr std::int64_t day_ms = 24 * hour_ms;

std::int64_t time_of(const std::string& text) { return *parse_time(text); }

/// A schedule that has a next time, and what becomes of it.
struct scene {
  explicit scene(const std::string& line, const std::string& next) {
    schedule.set_id(7);
    schedule.mutable_spec()->set_name("s");
    schedule.mutable_spec()->add_cron(line);
    schedule.mutable_status()->set_next_fire_unix_ms(time_of(next));
    schedule.mutable_status()->set_next_start_unix_ms(time_of(next));
  }
  [[nodiscard]] std::vector<v1::FireSchedule> at(const std::string& now) const { return at(time_of(now)); }
  [[nodiscard]] std::vector<v1::FireSchedule> at(std::int64_t now) const {
    const auto times = cron::calendar::make(schedule.spec());
    REQUIRE(times);
    auto commands = cron::due_firings(schedule, *times, now);
    // Each names the next, and none is left out.
    for (std::size_t i = 0; i < commands.size(); ++i) {
      CHECK(commands[i].schedule_id() == 7);
      CHECK(commands[i].due_unix_ms() ==
            (i == 0 ? schedule.status().next_fire_unix_ms() : commands[i - 1].next_fire_unix_ms()));
    }
    return commands;
  }
  v1::ScheduleSpec& spec() { return *schedule.mutable_spec(); }
  v1::Schedule schedule;
};

}  // namespace

TEST_CASE("a time that has come fires, and no other") {
  const scene one("*/10 * * * *", "2026-05-05T10:00:00Z");
  CHECK(one.at("2026-05-05T09:59:59Z").empty());
  const auto commands = one.at("2026-05-05T10:00:00Z");
  REQUIRE(commands.size() == 1);
  CHECK(commands[0].fire_unix_ms() == time_of("2026-05-05T10:00:00Z"));
  CHECK(commands[0].fire_time() == "2026-05-05T10:00:00Z");
  CHECK(commands[0].next_fire_unix_ms() == time_of("2026-05-05T10:10:00Z"));
  CHECK(commands[0].missed() == 0);
}

TEST_CASE("a schedule without a next time does nothing") {
  scene one("*/10 * * * *", "2026-05-05T10:00:00Z");
  one.schedule.clear_status();
  CHECK(one.at("2026-05-05T10:00:00Z").empty());
}

TEST_CASE("after the last time there is none") {
  scene one("*/10 * * * *", "2026-05-05T10:00:00Z");
  one.spec().set_end_unix_ms(time_of("2026-05-05T10:05:00Z"));
  const auto commands = one.at("2026-05-05T10:00:01Z");
  REQUIRE(commands.size() == 1);
  CHECK(commands[0].fire_unix_ms() != 0);
  CHECK(commands[0].next_fire_unix_ms() == 0);
}

TEST_CASE("two weeks of downtime are one firing and one count") {
  const scene one("* * * * *", "2026-05-05T10:00:00Z");
  const auto commands = one.at(time_of("2026-05-05T10:00:00Z") + 14 * day_ms);
  REQUIRE(commands.size() == 1);
  CHECK(commands[0].fire_unix_ms() == time_of("2026-05-19T10:00:00Z"));
  CHECK(commands[0].missed() == 14 * 24 * 60);
  CHECK(commands[0].next_fire_unix_ms() == time_of("2026-05-19T10:01:00Z"));
}

TEST_CASE("what is missed is made up for as catch_up says, within its window") {
  scene one("*/10 * * * *", "2026-05-05T10:00:00Z");
  const std::string now = "2026-05-05T11:55:00Z";  // 12 times: 10:00 to 11:50
  SECTION("none") {
    one.spec().set_catch_up(v1::CATCH_UP_NONE);
    const auto commands = one.at(now);
    REQUIRE(commands.size() == 1);
    CHECK(commands[0].fire_unix_ms() == 0);
    CHECK(commands[0].missed() == 12);
    CHECK(commands[0].next_fire_unix_ms() == time_of("2026-05-05T12:00:00Z"));
  }
  SECTION("none, but the newest is on time") {
    one.spec().set_catch_up(v1::CATCH_UP_NONE);
    const auto commands = one.at("2026-05-05T11:50:59Z");
    REQUIRE(commands.size() == 1);
    CHECK(commands[0].fire_unix_ms() == time_of("2026-05-05T11:50:00Z"));
    CHECK(commands[0].missed() == 11);
  }
  SECTION("last") {
    const auto commands = one.at(now);
    REQUIRE(commands.size() == 1);
    CHECK(commands[0].fire_unix_ms() == time_of("2026-05-05T11:50:00Z"));
    CHECK(commands[0].missed() == 11);
    CHECK_FALSE(commands[0].missed_text().empty());
  }
  SECTION("last, but it is too old") {
    one.spec().set_catch_up_window_ms(2 * minute_ms);
    const auto commands = one.at(now);
    REQUIRE(commands.size() == 1);
    CHECK(commands[0].fire_unix_ms() == 0);
    CHECK(commands[0].missed() == 12);
  }
  SECTION("all of the last hour, in their order") {
    one.spec().set_catch_up(v1::CATCH_UP_ALL);
    const auto commands = one.at(now);
    REQUIRE(commands.size() == 6);
    CHECK(commands[0].missed() == 6);
    CHECK(commands[0].fire_unix_ms() == time_of("2026-05-05T11:00:00Z"));
    CHECK(commands[5].fire_unix_ms() == time_of("2026-05-05T11:50:00Z"));
    CHECK(commands[5].next_fire_unix_ms() == time_of("2026-05-05T12:00:00Z"));
  }
  SECTION("no more than catch_up_max") {
    one.spec().set_catch_up(v1::CATCH_UP_ALL);
    one.spec().set_catch_up_window_ms(day_ms);
    one.spec().set_catch_up_max(2);
    const auto commands = one.at(now);
    REQUIRE(commands.size() == 2);
    CHECK(commands[0].missed() == 10);
    CHECK(commands[0].fire_unix_ms() == time_of("2026-05-05T11:40:00Z"));
  }
}

TEST_CASE("200 missed times are made up for up to 100, or as many as asked") {
  scene one("* * * * *", "2026-05-05T10:00:00Z");
  one.spec().set_catch_up(v1::CATCH_UP_ALL);
  one.spec().set_catch_up_window_ms(day_ms);
  const std::int64_t now = time_of("2026-05-05T10:00:00Z") + 199 * minute_ms;
  CHECK(one.at(now).size() == 100);
  CHECK(one.at(now).front().missed() == 100);
  one.spec().set_catch_up_max(1000);
  CHECK(one.at(now).size() == 200);
  CHECK(one.at(now).front().missed() == 0);
}

TEST_CASE("a node that takes over goes on with the rest") {
  scene one("* * * * *", "2026-05-05T10:00:00Z");
  one.spec().set_catch_up(v1::CATCH_UP_ALL);
  const std::int64_t now = time_of("2026-05-05T10:30:00Z");
  const auto all = one.at(now);
  REQUIRE(all.size() == 31);
  for (std::size_t i = 0; i < all.size(); ++i) {
    const auto rest = one.at(now);
    REQUIRE(rest.size() == all.size() - i);
    CHECK(rest.front().fire_unix_ms() == all[i].fire_unix_ms());
    one.schedule.mutable_status()->set_next_fire_unix_ms(rest.front().next_fire_unix_ms());
    one.schedule.mutable_status()->set_next_start_unix_ms(rest.front().next_start_unix_ms());
  }
  CHECK(one.at(now).empty());
}

TEST_CASE("jitter delays the start, always as much, and never beyond half of the way to the next time") {
  scene one("0 * * * *", "2026-05-05T10:00:00Z");
  const auto times = cron::calendar::make(one.schedule.spec());
  REQUIRE(times);
  const std::int64_t time = time_of("2026-05-05T10:00:00Z");
  CHECK(cron::start_of(one.spec(), *times, time) == time);
  one.spec().set_jitter_ms(10 * minute_ms);
  std::set<std::int64_t> starts;
  for (int i = 0; i < 100; ++i) {
    one.spec().set_name("s" + std::to_string(i));
    const std::int64_t start = cron::start_of(one.spec(), *times, time);
    CHECK(start == cron::start_of(one.spec(), *times, time));
    CHECK(start >= time);
    CHECK(start <= time + 10 * minute_ms);
    starts.insert(start);
    one.spec().set_jitter_ms(day_ms);
    CHECK(cron::start_of(one.spec(), *times, time) <= time + hour_ms / 2);
    one.spec().set_jitter_ms(10 * minute_ms);
  }
  CHECK(starts.size() > 90);
  one.schedule.mutable_status()->set_next_start_unix_ms(time + minute_ms);
  CHECK(one.at(time + minute_ms - 1).empty());
  const auto commands = one.at(time + minute_ms);
  REQUIRE(commands.size() == 1);
  CHECK(commands[0].fire_unix_ms() == time);  // its name and place are those of the time, not of the start
  CHECK(commands[0].next_start_unix_ms() > commands[0].next_fire_unix_ms());
}

TEST_CASE("a time whose jitter is not over is not due yet, though an earlier one was missed") {
  scene one("0 * * * *", "2026-05-05T10:00:00Z");
  one.spec().set_jitter_ms(30 * minute_ms);
  const auto times = cron::calendar::make(one.schedule.spec());
  const std::int64_t last = time_of("2026-05-05T12:00:00Z");
  REQUIRE(cron::start_of(one.spec(), *times, last) > last + 1000);
  const auto commands = one.at(last + 1000);
  REQUIRE(commands.size() == 1);
  CHECK(commands[0].next_fire_unix_ms() == last);
  CHECK(commands[0].next_start_unix_ms() == cron::start_of(one.spec(), *times, last));
}

TEST_CASE("after a downtime of up to a minute every time fires, whatever catch_up says") {
  scene one("* * * * *", "2026-05-05T10:00:00Z");
  one.spec().clear_cron();
  one.spec().set_every_ms(2'000);
  one.spec().set_catch_up(GENERATE(v1::CATCH_UP_NONE, v1::CATCH_UP_LAST, v1::CATCH_UP_ALL));
  one.spec().set_catch_up_max(2);
  const std::int64_t first = time_of("2026-05-05T10:00:00Z");
  const std::int64_t down_ms = GENERATE(12'000, 60'000);
  const auto commands = one.at(first + down_ms);
  REQUIRE(commands.size() == static_cast<std::size_t>(down_ms / 2'000 + 1));
  for (std::size_t i = 0; i < commands.size(); ++i) {
    CHECK(commands[i].fire_unix_ms() == first + static_cast<std::int64_t>(i) * 2'000);
    CHECK(commands[i].missed() == 0);
  }
  CHECK(one.at(first + 60'001).front().missed() >= 29);
}
