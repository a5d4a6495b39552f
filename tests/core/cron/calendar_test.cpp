#include "core/cron/calendar.hpp"

#include <catch2/catch.hpp>

#include <fstream>
#include <random>
#include <sstream>
#include <string>
#include <vector>

#include "base/time_text.hpp"

using namespace hive;

namespace {

constexpr std::int64_t day_ms = 24LL * 3600 * 1000;

std::string trim(const std::string& text) {
  const auto first = text.find_first_not_of(' ');
  return first == std::string::npos ? "" : text.substr(first, text.find_last_not_of(' ') - first + 1);
}

/// The lines of a file of cases, cut at '|'; comments left out.
std::vector<std::vector<std::string>> read_cases(const std::string& file) {
  std::ifstream in(std::string{HIVE_CRON_CASES} + "/" + file);
  REQUIRE(in);
  std::vector<std::vector<std::string>> cases;
  for (std::string line; std::getline(in, line);) {
    if (line.empty() || line.front() == '#') continue;
    auto& parts = cases.emplace_back();
    std::istringstream cells(line);
    for (std::string cell; std::getline(cells, cell, '|');) parts.push_back(trim(cell));
  }
  return cases;
}

v1::ScheduleSpec spec_of(const std::string& zone, const std::string& lines) {
  v1::ScheduleSpec spec;
  spec.set_time_zone(zone == "UTC" ? "" : zone);
  std::istringstream parts(lines);
  for (std::string line; std::getline(parts, line, ';');) spec.add_cron(trim(line));
  return spec;
}

cron::calendar calendar_of(const v1::ScheduleSpec& spec) {
  auto made = cron::calendar::make(spec);
  if (!made) FAIL(to_string(made.failure()));
  return *made;
}

error failure_of(const v1::ScheduleSpec& spec) {
  const auto made = cron::calendar::make(spec);
  REQUIRE(!made);
  return made.failure();
}

std::int64_t time_of(const std::string& text) {
  const auto time = parse_time(text);
  if (!time) FAIL(text);
  return *time;
}

}  // namespace

TEST_CASE("cron lines fire when the table of cases says") {
  const auto cases = read_cases("cron_cases.txt");
  REQUIRE(cases.size() >= 80);
  for (const auto& one : cases) {
    REQUIRE(one.size() == 4);
    const cron::calendar times = calendar_of(spec_of(one[0], one[1]));
    std::int64_t at = time_of(one[2]);
    std::string found;
    std::istringstream expected(one[3]);
    for (std::string time; expected >> time;) {
      const auto next = times.next(at);
      REQUIRE(next);
      CHECK(times.count(at, *next, 10) == 1);
      at = *next;
      found += (found.empty() ? "" : " ") + times.zone().text_of(at);
    }
    INFO(one[0] << " | " << one[1] << " | " << one[2]);
    CHECK(found == one[3]);
  }
}

TEST_CASE("a malformed cron line is refused with the field that is wrong") {
  const auto cases = read_cases("malformed_lines.txt");
  REQUIRE(cases.size() >= 45);
  for (const auto& one : cases) {
    REQUIRE(one.size() == 2);
    v1::ScheduleSpec spec;
    spec.add_cron("@daily");
    spec.add_cron(one[0]);
    INFO(one[0]);
    const error why = failure_of(spec);
    CHECK(why.code == errc::invalid_argument);
    CHECK(why.field == "cron[1]");
    CHECK_THAT(why.message, Catch::Contains(one[1]));
  }
  v1::ScheduleSpec spec;
  spec.add_cron("0 0 1" + std::string(300, ' ') + "* *");
  CHECK_THAT(failure_of(spec).message, Catch::Contains("at most 256"));
}

TEST_CASE("a time zone that does not exist is refused, and the nearest one named") {
  v1::ScheduleSpec spec = spec_of("Europe/Berln", "@daily");
  CHECK(failure_of(spec).field == "time_zone");
  CHECK_THAT(failure_of(spec).message, Catch::Contains("did you mean 'Europe/Berlin'"));
  for (const char* name : {"CET-1", "../../etc/passwd", "/etc/localtime", "Europe", " "}) {
    spec.set_time_zone(name);
    CHECK(failure_of(spec).field == "time_zone");
  }
}

TEST_CASE("every so long counts from 1970 in UTC") {
  v1::ScheduleSpec spec;
  spec.set_every_ms(600'000);
  const std::int64_t now = time_of("2027-03-28T00:58:00Z");
  CHECK(calendar_of(spec).next(now) == time_of("2027-03-28T01:00:00Z"));
  CHECK(calendar_of(spec).next(time_of("2027-03-28T01:00:00Z")) == time_of("2027-03-28T01:10:00Z"));
  CHECK(calendar_of(spec).count(now, now + day_ms, 1) == 144);
  spec.set_offset_ms(120'000);
  CHECK(calendar_of(spec).next(now) == time_of("2027-03-28T01:02:00Z"));
  CHECK(calendar_of(spec).count(now, now + day_ms, 1) == 144);
  spec.set_offset_ms(500);
  CHECK(cron::time_zone{}.text_of(*calendar_of(spec).next(now)) == "2027-03-28T01:00:00.500Z");
}

TEST_CASE("what says when a schedule fires is refused with its field if it makes no sense") {
  const auto field_of = [](auto change) {
    v1::ScheduleSpec spec;
    change(spec);
    return failure_of(spec).field;
  };
  CHECK(field_of([](auto&) {}) == "cron");
  CHECK(field_of([](auto& spec) { spec.set_every_ms(999); }) == "every_ms");
  CHECK(field_of([](auto& spec) { spec.set_every_ms(-5); }) == "every_ms");
  CHECK(field_of([](auto& spec) { spec.set_every_ms(1LL << 62U); }) == "every_ms");
  CHECK(field_of([](auto& spec) {
          spec.set_every_ms(5000);
          spec.add_cron("@daily");
        }) == "every_ms");
  CHECK(field_of([](auto& spec) {
          spec.set_every_ms(5000);
          spec.set_offset_ms(5000);
        }) == "offset_ms");
  CHECK(field_of([](auto& spec) {
          spec.add_cron("@daily");
          spec.set_offset_ms(1);
        }) == "offset_ms");
  CHECK(field_of([](auto& spec) {
          spec.set_every_ms(5000);
          spec.set_time_zone("Europe/Berlin");
        }) == "time_zone");
  CHECK(field_of([](auto& spec) {
          spec.add_cron("@daily");
          spec.set_end_unix_ms(-1);
        }) == "end_unix_ms");
  CHECK(field_of([](auto& spec) {
          for (int i = 0; i < 17; ++i) spec.add_cron("@daily");
        }) == "cron");
}

TEST_CASE("no time comes after the end of a schedule") {
  v1::ScheduleSpec spec = spec_of("UTC", "0 12 * * *");
  spec.set_end_unix_ms(time_of("2026-05-07T12:00:00Z"));
  const cron::calendar times = calendar_of(spec);
  CHECK(times.next(time_of("2026-05-06T13:00:00Z")) == time_of("2026-05-07T12:00:00Z"));
  CHECK(!times.next(time_of("2026-05-07T12:00:00Z")));
  CHECK(times.count(time_of("2026-05-01T13:00:00Z"), time_of("2026-06-01T13:00:00Z"), 100) == 6);
}

TEST_CASE("who makes a schedule is told of hours of the next year that do not exist or come twice") {
  const std::int64_t now = time_of("2026-08-01T00:00:00Z");
  const auto told = calendar_of(spec_of("Europe/Berlin", "30 2 * * *")).surprises(now);
  REQUIRE(told.size() == 2);
  CHECK(told[0] ==
        "2026-10-25T02:30 occurs twice in this time zone; the schedule fires at 2026-10-25T02:30:00+02:00 only");
  CHECK(told[1] ==
        "2027-03-28T02:30 does not exist in this time zone; the schedule fires at 2027-03-28T03:00:00+02:00");
  CHECK(calendar_of(spec_of("Europe/Berlin", "30 2 * * MON-FRI")).surprises(now).empty());
  CHECK(calendar_of(spec_of("Europe/Berlin", "30 * * * *")).surprises(now).empty());
  CHECK(calendar_of(spec_of("UTC", "30 2 * * *")).surprises(now).empty());
  CHECK(calendar_of(spec_of("Asia/Kathmandu", "30 2 * * *")).surprises(now).empty());
}

TEST_CASE("times ascend, and as many are counted as come one by one") {
  const unsigned seed = std::random_device{}();
  INFO("seed " << seed);
  std::mt19937 random(seed);
  const auto pick = [&](const std::vector<std::string>& from) { return from[random() % from.size()]; };
  const std::vector<std::string> zones{
      "UTC",          "Europe/Berlin", "America/New_York", "Australia/Lord_Howe", "Asia/Kathmandu", "America/Santiago",
      "Europe/London"};
  for (int i = 0; i < 300; ++i) {
    const std::string zone = pick(zones);
    const std::string line = pick({"0", "*/20", "30", "59"}) + " " + pick({"*", "*/3", "2", "0,1,2,3", "23"}) + " " +
                             pick({"*", "1", "L", "*/2"}) + " " + pick({"*", "3,4,9,10,11"}) + " " +
                             pick({"*", "SUN", "1-5"});
    INFO(zone << " | " << line);
    const cron::calendar times = calendar_of(spec_of(zone, line));
    const std::int64_t from = time_of("2026-09-01T00:00:00Z") + static_cast<std::int64_t>(random() % 300) * day_ms / 3;
    const std::int64_t until = from + 30 * day_ms;
    std::uint64_t found = 0;
    std::int64_t last = from;
    for (auto at = times.next(from); at && *at <= until; at = times.next(*at)) {
      REQUIRE(*at > last);
      // From any moment in between the same one is next.
      REQUIRE(times.next(last + static_cast<std::int64_t>(random()) % (*at - last)) == at);
      last = *at;
      ++found;
    }
    REQUIRE(times.count(from, until, 1'000'000) == found);
  }
}

TEST_CASE("the next time is found without visiting the minutes before it") {
  const cron::calendar rare = calendar_of(spec_of("Europe/Berlin", "0 0 29 2 *"));
  const cron::calendar dense = calendar_of(spec_of("Europe/Berlin", "* * * * *"));
  const std::int64_t now = time_of("2026-05-05T00:00:00Z");
  const std::int64_t leap_day = time_of("2028-02-28T23:00:00Z");
  // Minute by minute, these would be 10^10 steps, and the test would time out.
  int wrong = 0;
  for (int i = 0; i < 10'000; ++i) wrong += *rare.next(now + i) == leap_day ? 0 : 1;
  CHECK(wrong == 0);
  CHECK(*dense.next(now) == now + 60'000);
  CHECK(dense.count(now, now + 3650 * day_ms, 1) > 5'000'000);
}
