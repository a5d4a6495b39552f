#include "base/text.hpp"

#include <catch2/catch.hpp>

#include "base/base64.hpp"
#include "base/fnv.hpp"

namespace hive {
namespace {

using text_parts = std::vector<std::string_view>;

TEST_CASE("a number is parsed only if it is the whole text and fits its type") {
  CHECK(parse_number<int>("-12") == -12);
  CHECK(parse_number<unsigned>("fF", 16) == 255U);
  CHECK(parse_number<double>("1.5e1") == 15.0);
  for (const std::string_view text : {"", " 1", "1 ", "+1", "-1", "1x", "256"})
    CHECK_FALSE(parse_number<std::uint8_t>(text));
  CHECK(parse_leading_number("12 MiB") == 12);
  CHECK(parse_leading_number("max") == 0);
}

TEST_CASE("split keeps empty parts, and split_words drops them") {
  CHECK(split("", ',') == text_parts{""});
  CHECK(split(",a,,bc,", ',') == text_parts{"", "a", "", "bc", ""});
  CHECK(split_words(" \ta  bc\t", " \t") == text_parts{"a", "bc"});
  CHECK(split_words("  ", " ").empty());
  CHECK(join(split(",a,,bc,", ','), ",") == ",a,,bc,");
}

TEST_CASE("trimming and changing case leave other bytes alone") {
  CHECK(trim(" \r\na b\t") == "a b");
  CHECK(trim("\ta ", " ") == "\ta");
  CHECK(trim("  ").empty());
  CHECK(to_lower("@AZ[\xC3\x84") == "@az[\xC3\x84");
  CHECK(to_upper("`az{\xC3\xA4") == "`AZ{\xC3\xA4");
}

TEST_CASE("base64 is written with padding, and read with or without it in both alphabets") {
  CHECK(to_base64("f") == "Zg==");
  CHECK(to_base64("fo") == "Zm8=");
  CHECK(to_base64("\xFB\xFF\xFE") == "+//+");
  CHECK(from_base64("Zg==") == "f");
  CHECK(from_base64("Zm8") == "fo");
  CHECK(from_base64("-__-") == "\xFB\xFF\xFE");
  CHECK_FALSE(from_base64("Z"));
  CHECK_FALSE(from_base64("Z=g"));
}

TEST_CASE("FNV-1a gives the published values, and continues from an earlier result") {
  CHECK(fnv1a("foobar") == 0x85944171f73967e8ULL);
  CHECK(fnv1a("bar", fnv1a("foo")) == fnv1a("foobar"));
  CHECK(fnv1a_32("foobar") == 0xbf9cf968U);
}

}  // namespace
}  // namespace hive
