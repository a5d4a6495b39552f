#include "core/expr/text_template.hpp"

#include <string>

#include <catch2/catch.hpp>

#include "tests/core/expr/map_scope.hpp"

using namespace hive;

namespace {

const std::string names = R"({"x": 5, "s": "text", "m": {"b": [1, null], "a": "q"}, "none": null})";

std::string filled(std::string_view text) {
  const auto parsed = expr::text_template::parse(text);
  if (!parsed) return to_string(parsed.failure());
  test::map_scope scope{names};
  expr::budget cost;
  const auto what = parsed->evaluate(scope, cost);
  return what ? write_json(*what) : to_string(what.failure());
}

}  // namespace

TEST_CASE("a text that is one expression has its value, any other text takes it as text") {
  CHECK(filled("${{ x }}") == "5");
  CHECK(filled("${{x}}") == "5");
  CHECK(filled("${{ m }}") == R"({"a":"q","b":[1,null]})");
  CHECK(filled(" ${{ x }}") == R"(" 5")");
  CHECK(filled("${{ x }}${{ s }}") == R"("5text")");
  CHECK(filled("<${{ m }}|${{ none }}>") == R"("<{\"a\":\"q\",\"b\":[1,null]}|>")");
}

TEST_CASE("a text that is one expression gives it out, as for a condition that may stand with or without ${{ }}") {
  CHECK(expr::text_template::parse("${{ x > 1 }}")->only_expression()->to_text() == "x > 1");
  CHECK(expr::text_template::parse("${{ x }} ")->only_expression() == nullptr);
  CHECK(expr::text_template::parse("x > 1")->only_expression() == nullptr);
}

TEST_CASE("everything else passes through untouched") {
  for (const char* text : {"", "{{ x }}", "$x ${x} $(x) $$ }}", "a\nb"}) {
    CHECK(filled(text) == write_json(expr::value{text}));
    CHECK(!expr::text_template::parse(text)->has_expressions());
  }
}

TEST_CASE("$${{ writes ${{") {
  CHECK(filled("$${{ x }}") == R"("${{ x }}")");
  CHECK(filled("a$${{ ${{ x }}") == R"("a${{ 5")");
  CHECK(filled("$$${{ x }}") == R"("$${{ x }}")");
  CHECK(filled("${{ '$' }}${{ x }}") == R"("$5")");
  CHECK(!expr::text_template::parse("$${{ x }}")->has_expressions());
}

TEST_CASE("the end of an expression is found where it is, not in strings and maps") {
  CHECK(filled("${{ '}}' }}") == R"("}}")");
  CHECK(filled("${{ {'a': {'b': 1}} }}") == R"({"a":{"b":1}})");
  CHECK(filled("${{ {'a': {'b': 1}}}}!") == R"("{\"a\":{\"b\":1}}!")");
  CHECK(filled("${{ '${{' }}") == R"("${{")");
}

TEST_CASE("an expression that is none, or has no end, is refused with its column in the text") {
  CHECK(filled("ab ${{ x") == "invalid_argument: column 7: '${{' without '}}'");
  CHECK(filled("ab ${{ 'x }}") == "invalid_argument: column 8: the string has no closing quote on its line");
  CHECK(filled("\u00e9 ${{ x + }}") == "invalid_argument: column 11: expected a value, found '}'");
  CHECK(filled("a\nb ${{ x y }}") == "invalid_argument: line 2, column 9: expected an operator or the end, found 'y'");
  CHECK(filled("a\n${{ 1 / 0 }}") == "invalid_argument: line 2, column 7: division by zero");
  CHECK(filled("${{ }}") == "invalid_argument: column 5: expected a value, found '}'");
  CHECK(filled("${{ '" + std::string(5000, 'a') + "' }}") ==
        "invalid_argument: column 4: the expression is longer than 4096 bytes");
}

TEST_CASE("a text's references are those of all its expressions") {
  const auto parsed = expr::text_template::parse("${{ a.b }} ${{ c + a.b }} a.d").value();
  CHECK(parsed.references() == std::vector<std::vector<std::string>>{{"a", "b"}, {"c"}});
  const auto checked = parsed.check_references([](const auto& path) { return path[0] == "c" ? "no c" : ""; });
  CHECK(to_string(checked.failure()) == "invalid_argument: column 16: no c");
}
