#include "core/expr/json_template.hpp"

#include <string>

#include <catch2/catch.hpp>

#include "tests/core/expr/map_scope.hpp"

using namespace hive;

namespace {

std::string filled(std::string_view json) {
  test::map_scope scope{R"({"x": 5, "s": "a\"b", "list": ["a", 1], "none": null})"};
  expr::budget cost;
  const auto what = expr::fill_json_template(json, scope, cost);
  return what ? *what : to_string(what.failure());
}

std::string refusal(std::string_view json) {
  const auto checked = expr::check_json_template(json);
  return checked ? "none" : to_string(checked.failure());
}

}  // namespace

TEST_CASE("templates in a document's strings are filled in, and all else stays as it is written") {
  CHECK(filled(R"({"argv": ["make", "${{ s }}", "${{ x }}!"],  "big": 18446744073709551615, "b": 1.0})") ==
        R"({"argv": ["make", "a\"b", "5!"],  "big": 18446744073709551615, "b": 1.0})");
  CHECK(filled(R"({"${{ x }}": "${{ list }}"})") == R"({"${{ x }}": ["a",1]})");
  CHECK(filled(R"("\u0024{{ x }}")") == "5");
  CHECK(filled(R"(["$${{ x }}"])") == R"(["${{ x }}"])");
}

TEST_CASE("a document without templates comes back byte for byte") {
  for (const char* json : {"{ \"b\": 1.00, \"a\": \"\\u00e9 $x {{ y }}\" }", "[]", "no JSON", "[1e999,\"\\u007b\"]"}) {
    CHECK(filled(json) == json);
  }
}

TEST_CASE("a member that comes out null is left out, an element is not") {
  CHECK(filled(R"({"a": "${{ none }}", "b": 1})") == R"({ "b": 1})");
  CHECK(filled(R"({"a": 1, "b": "${{ none }}"})") == R"({"a": 1})");
  CHECK(filled(R"({"a": 1, "b": "${{ none }}" , "c": [3]})") == R"({"a": 1 , "c": [3]})");
  CHECK(filled(R"({"a": "${{ none }}", "b": "${{ none }}"})") == "{}");
  CHECK(filled(R"({"a": {"b": "${{ none }}"}})") == R"({"a": {}})");
  CHECK(filled(R"({"a": "${{ none }} "})") == R"({"a": " "})");
  CHECK(filled(R"(["${{ none }}", 1])") == "[null, 1]");
}

TEST_CASE("an error names the place in the document") {
  CHECK(refusal(R"({"argv": ["a", "b ${{ 1 + }}"]})") ==
        "invalid_argument: argv[1]: column 11: expected a value, found '}'");
  CHECK(refusal(R"({"env": {"A B": "${{ x"}})") == "invalid_argument: env['A B']: column 4: '${{' without '}}'");
  CHECK(refusal(R"("${{ x")") == "invalid_argument: column 4: '${{' without '}}'");
  CHECK(filled(R"({"a": [{"b": "${{ 1 / 0 }}"}]})") == "invalid_argument: a[0].b: column 7: division by zero");
  CHECK(refusal(R"({"a": })") == "invalid_argument: a: invalid JSON at byte 7: expected a value");
  CHECK(refusal("[1] 2") == "invalid_argument: invalid JSON at byte 5: unexpected text after the value");
  CHECK(refusal(std::string(1000, '[')).find("lists and maps are nested more than 64 levels deep") !=
        std::string::npos);
}

TEST_CASE("a document's references are those of all its templates") {
  const std::string json = R"({"a": "${{ p.x }} ${{ q }}", "b": ["${{ p.x }}"]})";
  CHECK(*expr::check_json_template(json) == std::vector<std::vector<std::string>>{{"p", "x"}, {"q"}});
  const auto checked =
      expr::check_json_template(json, [](const auto& path) { return path[0] == "q" ? "there is no 'q'" : ""; });
  CHECK(to_string(checked.failure()) == "invalid_argument: a: column 16: there is no 'q'");
}
