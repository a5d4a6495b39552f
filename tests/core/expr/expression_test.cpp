// How expressions are read, refused and written.
#include <string>

#include <catch2/catch.hpp>

#include "core/expr/expression.hpp"
#include "tests/core/expr/map_scope.hpp"

using namespace hive;
using paths = std::vector<std::vector<std::string>>;

namespace {

std::string refusal(std::string_view source) {
  const auto parsed = expr::expression::parse(source);
  return parsed ? "none" : to_string(parsed.failure());
}

std::string canonical(std::string_view source) {
  const auto parsed = expr::expression::parse(source);
  return parsed ? parsed->to_text() : to_string(parsed.failure());
}

paths references(std::string_view source) { return expr::expression::parse(source).value().references(); }

}  // namespace

TEST_CASE("an unknown function is refused with the nearest one") {
  CHECK(refusal("'a'.startWith('b')") ==
        "invalid_argument: column 5: there is no function 'startWith'; did you mean 'startsWith'?");
  CHECK(refusal("[1].exist(x, x > 1)") ==
        "invalid_argument: column 5: there is no function 'exist'; did you mean 'exists'?");
  CHECK(refusal("size()") == "invalid_argument: column 1: wrong number of arguments; usage: size(TEXT, LIST or MAP)");
}

TEST_CASE("what is no expression is refused with its place") {
  CHECK(refusal("") == "invalid_argument: column 1: expected a value, found the end");
  CHECK(refusal("1 +") == "invalid_argument: column 4: expected a value, found the end");
  CHECK(refusal("(1") == "invalid_argument: column 3: expected ')', found the end");
  CHECK(refusal("1\n+ )") == "invalid_argument: line 2, column 3: expected a value, found ')'");
  CHECK(refusal("'\u00e9' = 1") == "invalid_argument: column 5: '=' is not an operator; use '==' to compare");
  CHECK(refusal("a & b") == "invalid_argument: column 3: there is no operator '&'; did you mean '&&'?");
  CHECK(refusal("a and b") ==
        "invalid_argument: column 3: expected an operator or the end, found 'and'; did you mean '&&'?");
  CHECK(refusal("'abc") == "invalid_argument: column 1: the string has no closing quote on its line");
  CHECK(refusal("r'''abc'") == "invalid_argument: column 1: the string has no closing quotes");
  CHECK(refusal(R"('\d')") == "invalid_argument: column 1: bad escape '\\d'; use r'...' for a literal backslash");
  CHECK(refusal("a # b") == "invalid_argument: column 3: unexpected character '#'");
  CHECK(refusal("9223372036854775808") == "invalid_argument: column 1: the integer does not fit 64 bits");
  CHECK(refusal("12abc") == "invalid_argument: column 1: a letter cannot directly follow a number");
  CHECK(refusal("if") == "invalid_argument: column 1: 'if' is a reserved word");
  CHECK(refusal("f(1,)") == "invalid_argument: column 1: there is no function 'f'");
  CHECK(refusal("size(1,)") == "invalid_argument: column 8: expected an argument, found ')'");
  CHECK(refusal("has(a)") == "invalid_argument: column 1: has() takes a field, as in has(params.target)");
  CHECK(refusal("[1].map(1, 2)") == "invalid_argument: column 9: expected a variable name, as in LIST.map(x, x > 1)");
  CHECK(refusal("'a'.matches('(')").find("column 13: the regular expression '('") != std::string::npos);
  CHECK(refusal("\xff") == "invalid_argument: the expression is not UTF-8");
}

TEST_CASE("an expression has at most 4 KiB and a depth of 64") {
  CHECK(refusal("'" + std::string(4094, 'a') + "'") == "none");
  CHECK(refusal("'" + std::string(4095, 'a') + "'") ==
        "invalid_argument: column 1: the expression is longer than 4096 bytes");
  const auto around = [](std::size_t count, const std::string& open, const std::string& close) {
    std::string source = "1";
    for (std::size_t i = 0; i < count; ++i) source = open + source + close;
    return source;
  };
  CHECK(refusal(around(60, "(", ")")) == "none");
  CHECK(refusal(around(65, "(", ")")).find("expressions are nested more than 64 levels deep") != std::string::npos);
  CHECK(refusal(around(63, "[", "]")) == "none");
  CHECK(refusal(around(64, "[", "]")).find("operations are nested more than 64 levels deep") != std::string::npos);
  CHECK(refusal(around(64, "", " + 1")).find("operations are nested more than 64 levels deep") != std::string::npos);
  CHECK(refusal(around(2000, "-", "")).find("more than 64") != std::string::npos);
  // Conditions are often many; a chain of them is not deep.
  CHECK(refusal(around(500, "a || ", "")) == "none");
}

TEST_CASE("references are the paths that a scope is asked for") {
  CHECK(references("steps.build.json.x + params['a-b'] + steps.build.json.x") ==
        paths{{"steps", "build", "json", "x"}, {"params", "a-b"}});
  CHECK(references("steps.a.items[0].name[params.key]") == paths{{"steps", "a", "items"}, {"params", "key"}});
  CHECK(references("items.filter(x, x.name == y.name).map(x, x)") == paths{{"items"}, {"y", "name"}});
  CHECK(references("has(steps.a.json)") == paths{{"steps", "a", "json"}});
  CHECK(references("1 + 2").empty());
}

TEST_CASE("a wrong reference is refused with its place and how to write it") {
  const auto check = [](const std::vector<std::string>& path) {
    return path[0] == "params" ? std::string{} : "there is no name '" + path[0] + "'";
  };
  CHECK(expr::expression::parse("params.a").value().check_references(check));
  CHECK(to_string(expr::expression::parse("params.a + b").value().check_references(check).failure()) ==
        "invalid_argument: column 12: there is no name 'b'");
  CHECK(to_string(expr::expression::parse("params.a-b").value().check_references(check).failure()) ==
        "invalid_argument: column 10: there is no name 'b'; write a name that contains '-' as params['a-b']");
}

TEST_CASE("an expression is written in one way") {
  CHECK(canonical("  ( a+b )*c ") == "(a + b) * c");
  CHECK(canonical("(a*b)+c") == "a * b + c");
  CHECK(canonical("a-(b-c)") == "a - (b - c)");
  CHECK(canonical("(a || b) && !(c && d)") == "(a || b) && !(c && d)");
  CHECK(canonical("(a ? b : c) ? d : (e ? f : g)") == "(a ? b : c) ? d : e ? f : g");
  CHECK(canonical("x['a']['b c']['in']") == "x.a['b c']['in']");
  CHECK(canonical("\"it's\" + r'\\d' + '\\n\\x01'") == R"('it\'s' + '\\d' + '\n\x01')");
  CHECK(canonical("[1.0, 1e3, 0x10, -0.0, -5, -(5), --5]") == "[1.0, 1000.0, 16, -0.0, -5, -(5), --5]");
  CHECK(canonical("'a'.size() > split('a', 'b').size()") == "size('a') > size('a'.split('b'))");
  CHECK(canonical("{'a':1}.map(k,k+'x',k)") == "{'a': 1}.map(k, k + 'x', k)");
}

TEST_CASE("a copy of an expression is the same expression") {
  auto first = expr::expression::parse("1 + 1").value();
  const auto second = first;
  first = expr::expression::parse("2").value();
  CHECK(second.to_text() == "1 + 1");
}
