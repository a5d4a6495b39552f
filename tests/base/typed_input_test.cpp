// Durations, times, words and files as people type and save them.
#include <string>

#include <catch2/catch.hpp>

#include "base/duration.hpp"
#include "base/normal_word.hpp"
#include "base/text_file.hpp"
#include "base/time_text.hpp"

TEST_CASE("a duration may have several parts, so that every printed one can be read") {
  CHECK(hive::parse_duration_ms("1h30m").value() == 5'400'000);
  CHECK(hive::parse_duration_ms("1d 2h 3m 4s 5ms").value() == 93'784'005);
  for (const std::int64_t duration_ms : {250LL, 1'500LL, 125'000LL, 5'400'000LL, 90'000'000LL})
    CHECK(hive::parse_duration_ms(hive::format_duration_ms(duration_ms)).value() == duration_ms);
  for (const char* text : {"1h30", "30m1h", "1h1h", "1h-5m", "1h ", "1min", "36500d1s"})
    CHECK_FALSE(hive::parse_duration_ms(text));
}

TEST_CASE("a time needs no seconds, clock time or zone") {
  const auto [text, utc] = GENERATE(table<std::string, std::string>({
      {"2026-12-01", "2026-12-01T00:00:00.000Z"},
      {"2026-12-01 08:00", "2026-12-01T08:00:00.000Z"},
      {"2026-12-01T08:00:30", "2026-12-01T08:00:30.000Z"},
      {"2026-12-01T08:00:00+0100", "2026-12-01T07:00:00.000Z"},
      {"2026-12-01 08:00:00.5 -0530", "2026-12-01T13:30:00.500Z"},
      {"2026-12-01 08:00+01", "2026-12-01T07:00:00.000Z"},
      {"2026-12-01 08:00 UTC", "2026-12-01T08:00:00.000Z"},
  }));
  CHECK(hive::format_time(hive::parse_time(text).value()) == utc);
}

TEST_CASE("an ambiguous or incomplete time is refused") {
  for (const char* text :
       {"01/12/2026", "2026-12", "2026-12-01 08", "2026-12-01 08:00 CET", "2026-12-01 08:00+1", "2026-02-30"})
    CHECK_FALSE(hive::parse_time(text));
}

TEST_CASE("a state may be typed in any case, and canceled with two l") {
  CHECK(hive::normal_word("Failed") == "failed");
  CHECK(hive::normal_word("CANCELLED") == "canceled");
  CHECK(hive::normal_word("cancelling") == "canceling");
}

TEST_CASE("a text file loses its byte order mark, and UTF-16 becomes UTF-8") {
  using namespace std::string_literals;
  const std::string text = "a\xC3\xA9\xE2\x82\xAC\xF0\x9F\x98\x80";
  CHECK(hive::decode_text_file(text).value() == text);
  CHECK(hive::decode_text_file("\xEF\xBB\xBF" + text).value() == text);
  CHECK(hive::decode_text_file("\xFF\xFE\x61\0\xE9\0\xAC\x20\x3D\xD8\0\xDE"s).value() == text);
  CHECK(hive::decode_text_file("\xFE\xFF\0\x61\0\xE9\x20\xAC\xD8\x3D\xDE\0"s).value() == text);
  CHECK(hive::decode_text_file("\xFF\xFE\n\0\x3D\xD8"s).failure().message == "is not valid UTF-16 in line 2");
  CHECK(hive::decode_text_file("\xFF\xFEx"s).failure().message == "is not valid UTF-16 in line 1");
  CHECK_THAT(hive::decode_text_file("x\0y\0"s).failure().message, Catch::Contains("UTF-16 without a byte order mark"));
  CHECK_THAT(hive::decode_text_file("\xFF\xFE\0\0"s).failure().message, Catch::Contains("UTF-32"));
}
