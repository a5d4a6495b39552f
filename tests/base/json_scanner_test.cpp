#include "base/json_scanner.hpp"

#include <catch2/catch.hpp>
#include <string>
#include <utility>
#include <vector>

using namespace hive;

TEST_CASE("compact JSON keeps numbers, the order of keys and repeated keys") {
  const std::string text =
      " {\"z\" : 18446744073709551617,\r\n\t\"a\": [1.10, -0, 1E+2, 1e400, [ ], { }], \"z\": null} ";
  REQUIRE(check_json(text).has_value());
  CHECK(compact_json(text) == R"({"z":18446744073709551617,"a":[1.10,-0,1E+2,1e400,[],{}],"z":null})");
}

TEST_CASE("compact JSON has only the escapes that it needs") {
  CHECK(compact_json(R"("\u00e4\u20AC\ud83d\ude00 \/\u0041")") == "\"\xC3\xA4\xE2\x82\xAC\xF0\x9F\x98\x80 /A\"");
  CHECK(compact_json(R"("\"\\\u000a\u0000\u001F\t")") == R"("\"\\\n\u0000\u001f\t")");
}

TEST_CASE("any ASCII text survives as a JSON string") {
  std::string text;
  for (int code = 0; code < 0x80; ++code) text += static_cast<char>(code);
  std::string written;
  append_json_string(text, written);
  REQUIRE(check_json(written).has_value());
  CHECK(json_string_value(written) == text);
}

TEST_CASE("invalid JSON is refused with the cause and its place") {
  const std::vector<std::pair<std::string, std::string>> rows{
      {"", "expected a value at line 1, column 1"},
      {"[1,\n 2,]", "expected a value at line 2, column 4"},
      {"[1 2]", "expected ',' or ']' at line 1, column 4"},
      {"[1}", "expected ',' or ']' at line 1, column 3"},
      {R"({"a":1,})", "expected a key in double quotes at line 1, column 8"},
      {R"({"a"})", "expected ':' at line 1, column 5"},
      {R"({"a":})", "expected a value at line 1, column 6"},
      {R"({"a":1)", "expected ',' or '}' at line 1, column 7"},
      {"01", "unexpected text after the value at line 1, column 2"},
      {"-", "expected a digit at line 1, column 2"},
      {"1.", "expected a digit at line 1, column 3"},
      {"1e+", "expected a digit at line 1, column 4"},
      {"NaN", "expected a value at line 1, column 1"},
      {"tru", "expected a value at line 1, column 1"},
      {"\"a", "unterminated string at line 1, column 1"},
      {"\"\n\"", "a control character must be escaped at line 1, column 2"},
      {"\"\xC3\"", "invalid UTF-8 in the string at line 1, column 1"},
      {"\"\\", "invalid escape or unpaired surrogate at line 1, column 2"},
      {R"("\u-123")", "invalid escape or unpaired surrogate at line 1, column 2"},
      {R"("\ud83d")", "invalid escape or unpaired surrogate at line 1, column 2"},
      {R"("\ude00\ude00")", "invalid escape or unpaired surrogate at line 1, column 2"},
      {std::string(json_depth_max + 1, '['), "nested deeper than 200 levels at line 1, column 201"},
  };
  for (const auto& row : rows) {
    INFO(row.first);
    const auto checked = check_json(row.first);
    REQUIRE_FALSE(checked.has_value());
    CHECK(checked.failure().message == "is not valid JSON: " + row.second);
  }
  CHECK(check_json(std::string(json_depth_max, '[') + std::string(json_depth_max, ']')).has_value());
}

TEST_CASE("values are taken from a text one after the other") {
  const std::string lines = "{\"a\": 1} \n\n 2.50\n";
  std::size_t at = 0;
  CHECK(take_json(lines, at).value() == "{\"a\": 1}");
  CHECK(take_json(lines, at).value() == "2.50");
  CHECK(skip_json_space(lines, at) == lines.size());
}
