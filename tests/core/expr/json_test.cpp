#include "core/expr/json.hpp"

#include <string>

#include <catch2/catch.hpp>

#include "core/expr/notation/number_text.hpp"

using namespace hive;
using expr::value;

namespace {

std::string rewritten(std::string_view json) {
  expr::budget cost;
  const auto what = expr::read_json(json, cost);
  return what ? write_json(*what) : to_string(what.failure());
}

struct double_row {
  double number;
  const char* text;
};

}  // namespace

TEST_CASE("doubles are written as ECMAScript writes them") {
  // The same table on every processor; the first half is that of RFC 8785, appendix B.
  const std::vector<double_row> table{
      {0.0, "0"},
      {-0.0, "0"},
      {5e-324, "5e-324"},
      {-5e-324, "-5e-324"},
      {1.7976931348623157e308, "1.7976931348623157e+308"},
      {-1.7976931348623157e308, "-1.7976931348623157e+308"},
      {9007199254740992.0, "9007199254740992"},
      {-9007199254740992.0, "-9007199254740992"},
      {295147905179352830000.0, "295147905179352830000"},
      {9.999999999999997e22, "9.999999999999997e+22"},
      {1e23, "1e+23"},
      {1.0000000000000001e23, "1.0000000000000001e+23"},
      {999999999999999700000.0, "999999999999999700000"},
      {999999999999999900000.0, "999999999999999900000"},
      {1e21, "1e+21"},
      {9.999999999999997e-7, "9.999999999999997e-7"},
      {0.000001, "0.000001"},
      {333333333.3333332, "333333333.3333332"},
      {333333333.33333325, "333333333.33333325"},
      {-0.0000033333333333333333, "-0.0000033333333333333333"},
      {1424953923781206.2, "1424953923781206.2"},
      {2.0, "2"},
      {-1.5, "-1.5"},
      {0.1 + 0.2, "0.30000000000000004"},
      {100.0, "100"},
      {123456789012345680.0, "123456789012345680"},
      {1e-7, "1e-7"},
      {1.5e-7, "1.5e-7"},
      {2.2250738585072014e-308, "2.2250738585072014e-308"},
      {2.225073858507201e-308, "2.225073858507201e-308"},
      {4.35, "4.35"},
      {1e20, "100000000000000000000"},
  };
  for (const auto& [number, text] : table) {
    CHECK(write_json(value{number}) == text);
    CHECK(expr::read_double(text) == number);
  }
}

TEST_CASE("numbers without point and exponent are integers, others doubles") {
  expr::budget cost;
  CHECK(expr::read_json("2", cost)->is_int());
  CHECK(expr::read_json("2.0", cost)->is_double());
  CHECK(expr::read_json("2e0", cost)->is_double());
  CHECK(expr::read_json("-9223372036854775808", cost)->is_int());
  CHECK(rewritten("[9223372036854775807, 1e-999, -0]") == "[9223372036854775807,1e-999,-0]");
}

TEST_CASE("a key twice is an error, but a number of any size is not") {
  CHECK_THAT(rewritten(R"({"a": 1, "a": 2})"), Catch::EndsWith("appears twice"));
  CHECK(rewritten("9223372036854775808") == "9223372036854775808");
  CHECK(rewritten("[1e999]") == "[1e999]");
  CHECK(rewritten(R"({"a": 1, "\u0061": 2})") ==
        "invalid_argument: invalid JSON at byte 10: the key 'a' appears twice");
}

TEST_CASE("JSON is written without spaces, keys in the order of their bytes") {
  CHECK(rewritten(" { \"b\" : [ 1 , null , true ] , \"a\" : { } , \"B\" : [ ] } ") ==
        R"({"B":[],"a":{},"b":[1,null,true]})");
  CHECK(rewritten(R"("\u00e9\ud83d\ude00\n\u0001\/\"\\\u007f")") == "\"\u00e9\U0001F600\\n\\u0001/\\\"\\\\\x7f\"");
}

TEST_CASE("what is no JSON is refused") {
  for (const char* text : {"",
                           " ",
                           "[1,]",
                           "[1 2]",
                           "{\"a\"}",
                           "{a:1}",
                           "{\"a\":1,}",
                           "01",
                           "1.",
                           ".5",
                           "+1",
                           "-",
                           "1e",
                           "nul",
                           "truer",
                           "'a'",
                           "\"a",
                           "\"\n\"",
                           "\"\\x\"",
                           "\"\\u12g4\"",
                           "\"\\ud800\"",
                           "\"\\udc00\"",
                           "\"\\ud800\\u0041\"",
                           "[1]]",
                           "NaN",
                           "Infinity",
                           "\xEF\xBB\xBF",
                           "[\"\xff\"]",
                           "{\"a\":1 \"b\":2}",
                           "[",
                           "{",
                           "// a\n1"}) {
    INFO(text);
    CHECK(rewritten(text).starts_with("invalid_argument: "));
  }
  CHECK(rewritten(std::string{"1\0", 2}).starts_with("invalid_argument: "));
}

TEST_CASE("JSON nests at most 64 deep") {
  CHECK(rewritten(std::string(64, '[') + std::string(64, ']')).size() == 128);
  CHECK(rewritten(std::string(100'000, '[')).find("lists and maps are nested more than 64 levels deep") !=
        std::string::npos);
}

TEST_CASE("the text of null is empty, of a string itself, of everything else JSON") {
  CHECK(to_text(value{}).empty());
  CHECK(to_text(value{"a\"b"}) == "a\"b");
  CHECK(to_text(value{expr::list{value{"a"}, value{}}}) == R"(["a",null])");
  CHECK(to_text(value{false}) == "false");
}

TEST_CASE("a value knows its type whatever it was made of") {
  CHECK(value{"text"}.is_string());
  CHECK(value{1}.is_int());
  CHECK(value{std::int64_t{1}}.is_int());
  CHECK(value{1.0}.is_double());
  CHECK(value{true}.is_bool());
  CHECK(value{expr::map{{"a", value{1}}}}.is_map());
}
