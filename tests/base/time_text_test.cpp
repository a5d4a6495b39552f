#include "base/time_text.hpp"

#include <catch2/catch.hpp>

using namespace hive;

TEST_CASE("times are written in UTC") {
  CHECK(format_time(0) == "1970-01-01T00:00:00.000Z");
  CHECK(format_time(1'709'210'096'789) == "2024-02-29T12:34:56.789Z");
  CHECK(format_wait(5, 5) == "now");
  CHECK(format_wait(184'000, 0) == "in 3 min 4 s");
  CHECK(format_wait(90'000'000, 0) == "in 1 d 1 h");
}

TEST_CASE("times are read as RFC 3339 writes them") {
  const auto read = [](const char* text) { return parse_time(text).has_value() ? *parse_time(text) : -1; };
  CHECK(read("1970-01-01T00:00:00Z") == 0);
  CHECK(read("2024-02-29T12:34:56.789Z") == 1'709'210'096'789);
  CHECK(read("2024-02-29T12:34:56.7891234Z") == 1'709'210'096'789);
  CHECK(read("2024-02-29 13:34:56.789+01:00") == 1'709'210'096'789);
  CHECK(read("2024-02-29t07:04:56.789-05:30") == 1'709'210'096'789);
  CHECK(read("2016-12-31T23:59:60Z") == 1'483'228'800'000);
}

TEST_CASE("what is no time is refused with what it is") {
  for (const char* text :
       {"", "now", "2024", "2024-02-30T00:00:00Z", "2024-13-01T00:00:00Z", "2024-02-29T24:00:00Z", "2024-02-29T12",
        "2024-02-29T12:34:Z", "2024-02-29T12:34:56.Z", "2024-02-29T12:34:56Zx", "2024-02-29T12:34:56+010",
        "-024-02-29T12:34:56Z", "1969-12-31T23:59:59Z", "2024-02-29T12:34:56+25:00", "24-02-29T12:34:56Z"}) {
    INFO(text);
    const auto parsed = parse_time(text);
    REQUIRE_FALSE(parsed.has_value());
    CHECK(parsed.failure().code == errc::invalid_argument);
    CHECK(parsed.failure().message.find(text) != std::string::npos);
  }
}

TEST_CASE("a bound of a list is a time, or so long ago") {
  CHECK(*parse_time_bound("2026-11-22T16:39:07Z") == *parse_time("2026-11-22T16:39:07Z"));
  CHECK(*parse_time_bound("1h") == -3'600'000);
  CHECK(*parse_time_bound("0") == -1);  // now
  CHECK(*parse_time_bound("1970-01-01T00:00:00Z") == 1);
  for (const char* text : {"", "5", "-1h", "yesterday", "1969-12-31T23:59:59Z"}) {
    INFO(text);
    CHECK(parse_time_bound(text).failure().code == errc::invalid_argument);
  }
}
