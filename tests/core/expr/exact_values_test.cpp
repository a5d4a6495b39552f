// Numbers keep their spelling in expressions, and values can be marked as code.
#include <string>

#include <catch2/catch.hpp>

#include "core/expr/spelling.hpp"
#include "tests/core/expr/map_scope.hpp"

namespace hive::test {

TEST_CASE("a number keeps its spelling until it is calculated with") {
  constexpr std::string_view names =
      R"({"v": 3.10, "hash": 123e456, "id": 12345678901234567890123, "next": 12345678901234567890124,
          "long": 0.12345678901234567890123, "low": -9223372036854775809})";
  const auto [source, expected] = GENERATE(table<std::string, std::string>({
      {"[v, hash, id, long]", "[3.10,123e456,12345678901234567890123,0.12345678901234567890123]"},
      {"'py' + string(v)", "\"py3.10\""},
      {"[v, id].join('-')", "\"3.10-12345678901234567890123\""},
      {"[v == 3.1, v * 2.0, double(v)]", "[true,6.2,3.1]"},
      {"[id == id, id == next, id < next, id > 5, id in [next]]", "[true,false,true,true,false]"},
      {"low < -9223372036854775808", "true"},
      {"double(id)", "1.2345678901234568e+22"},
  }));
  CHECK(evaluated(source, names) == expected);
  for (const char* inexact : {"id + 1.0", "-id", "hash * 1.0"})
    CHECK_THAT(evaluated(inexact, names), Catch::Contains("too large"));
}

TEST_CASE("the stored form of JSON keeps every spelling, and the type of a whole double") {
  const expr::list numbers{*expr::read_number("+49"), *expr::read_number(".50"), *expr::read_number("1e999"), 2.0,
                           expr::value::verbatim(R"({"b":1,"a":2})")};
  const std::string stored = expr::write_json(numbers, expr::whole_double::stored);
  expr::budget cost;
  CHECK_FALSE(expr::read_json(stored, cost));
  const expr::value read = expr::read_stored_json(stored, cost).value();
  CHECK(expr::write_json(read) == R"([49,0.5,1e999,2,{"b":1,"a":2}])");
  CHECK(expr::to_text(read.as_list()[0]) == "+49");
  CHECK(expr::to_text(read.as_list()[1]) == ".50");
  CHECK(read.as_list()[2].is_too_large());
  CHECK(read.as_list()[3].is_double());
}

TEST_CASE("trim, replace, substring, indexOf and bool work as in CEL") {
  const auto [source, expected] = GENERATE(table<std::string, std::string>({
      {R"(' \t a b\u00a0\n'.trim())", "\"a b\""},
      {"'  '.trim()", "\"\""},
      {"'a-b-c'.replace('-', '--')", "\"a--b--c\""},
      {"['a-b-c'.replace('-', '', 1), 'a-b'.replace('-', '', 0)]", R"(["ab-c","a-b"])"},
      {R"(['\u00e9b'.replace('', '.') == '.\u00e9.b.', ''.replace('', '.')])", R"([true,"."])"},
      {R"(['\u00e9abc'.substring(1), '\u00e9abc'.substring(1, 3), 'a'.substring(1)])", R"(["abc","ab",""])"},
      {R"(['\u00e9aba'.indexOf('a'), '\u00e9aba'.indexOf('a', 2), 'a'.indexOf('b'), 'a'.indexOf('')])", "[1,3,-1,0]"},
      {"[bool('true'), bool('False'), bool('1'), bool(false)]", "[true,false,true,false]"},
  }));
  CHECK(evaluated(source) == expected);
}

TEST_CASE("the string functions refuse what has no answer, or is too large") {
  CHECK_THAT(evaluated("'abc'.substring(4)"), Catch::Contains("position 4 is outside a string of 3 characters"));
  CHECK_THAT(evaluated("'abc'.indexOf('a', -1)"), Catch::Contains("position -1 is outside"));
  CHECK_THAT(evaluated("'abc'.substring(2, 1)"), Catch::Contains("the end is before the start"));
  CHECK_THAT(evaluated("bool('yes')"), Catch::Contains("neither true nor false"));
  CHECK_THAT(evaluated("a.replace('', a)", R"({"a": ")" + std::string(5'000, 'a') + "\"}"),
             Catch::StartsWith("resource_exhausted"));
}

}  // namespace hive::test
