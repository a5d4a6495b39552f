// What would take for ever, or gigabytes, ends with the bound named.
#include <ctime>
#include <string>

#include <catch2/catch.hpp>

#include "core/expr/json_template.hpp"
#include "core/expr/text_template.hpp"
#include "tests/core/expr/map_scope.hpp"

using namespace hive;
using hive::test::evaluated;

namespace {

const std::string work = "the expression exceeds the limit of 100000 units of work; simplify it or use less data";
const std::string room = "the expression needs more than 4 MiB of memory; use less data";

std::string quoted(std::size_t bytes, char letter = 'a') { return "\"" + std::string(bytes, letter) + "\""; }

/// Units that an expression takes.
std::uint64_t work_of(std::string_view source, std::string_view names = "{}") {
  test::map_scope scope{names};
  expr::budget cost;
  const auto what = expr::expression::parse(source).value().evaluate(scope, cost);
  INFO(source << (what ? "" : what.failure().message));
  REQUIRE(what);
  CHECK(cost.work_left + cost.work_done == expr::budget::default_work);
  CHECK(cost.live_bytes == 0);
  return cost.work_done;
}

/// With so much work that only the bound of memory is left.
std::string evaluated_long(std::string_view source, std::string_view names) {
  test::map_scope scope{names};
  expr::budget cost;
  cost.work_left = 100'000'000;
  const auto what = expr::expression::parse(source).value().evaluate(scope, cost);
  return what ? "a value" : to_string(what.failure());
}

bool ends_with(const std::string& text, const std::string& end) {
  INFO(text.substr(0, 500));
  return text.starts_with("resource_exhausted: ") && text.ends_with(end);
}

}  // namespace

TEST_CASE("work is counted: operations, elements, and 64 bytes at a time") {
  CHECK(work_of("1") == 1);
  CHECK(work_of("1 + 2") == 3);
  CHECK(work_of("[1, 2].map(x, x)") == 1 + 3 + 2 * 2);
  CHECK(work_of("steps.flip.output == 'heads'", R"({"steps": {"flip": {"output": "heads"}}})") == 1 + 1 + 2 + 1 + 1);
  CHECK(work_of("x.contains('b')", "{\"x\": " + quoted(6400) + "}") == 3 + 100);
  CHECK(work_of("x == x", "{\"x\": " + quoted(6400) + "}") == 3 + 1 + 100);
  CHECK(work_of("x.matches('b')", "{\"x\": " + quoted(6400) + "}") == 3 + 100);
}

TEST_CASE("a budget may be shared, and what is left ends the next expression") {
  test::map_scope scope;
  expr::budget cost;
  cost.work_left = 10;
  const auto five = expr::expression::parse("1 + 1 + 1").value();
  CHECK(five.evaluate(scope, cost));
  CHECK(five.evaluate(scope, cost));
  CHECK(cost.work_left == 0);
  const auto refused = five.evaluate(scope, cost);
  REQUIRE(!refused);
  CHECK(to_string(refused.failure()) ==
        "resource_exhausted: column 7: the expression exceeds the limit of 10 units of work; simplify it or use less "
        "data");
}

TEST_CASE("nested macros end when their work is done") {
  CHECK(ends_with(evaluated("range(1000).map(a, range(1000).map(b, range(1000).map(c, a * b * c)))"), work));
  CHECK(ends_with(evaluated("range(9999).all(a, range(9999).all(b, range(9999).all(c, true)))"), work));
  CHECK(ends_with(evaluated("range(90000000000)"), work));
}

TEST_CASE("no operator absorbs that a bound was reached") {
  CHECK(ends_with(evaluated("range(100000).size() > 1 || true"), work));
  CHECK(ends_with(evaluated("[1, 2].exists(x, range(100000).size() > x || x == 2)"), work));
  CHECK(ends_with(evaluated("[0, 1].exists(x, 1 / x > 5 || range(100000).size() > x)"), work));
}

TEST_CASE("texts and lists that double end at 4 MiB") {
  const std::string text = "{\"x\": " + quoted(1000) + "}";
  std::string doubling = "[x]";
  std::string nesting = "[x]";
  for (int i = 0; i < 30; ++i) {
    doubling += ".map(s, s + s)";
    nesting += ".map(s, [s, s])";
  }
  CHECK(ends_with(evaluated_long(doubling, text), room));
  CHECK(ends_with(evaluated_long(doubling, "{\"x\": [1, 2, 3]}"), room));
  CHECK(ends_with(evaluated_long(nesting, text), room));
  CHECK(ends_with(evaluated_long("range(3000).map(i, x).join(x)", text), room));
  CHECK(ends_with(evaluated_long("range(90000).map(i, string(i) + x)", text), room));
  CHECK(ends_with(evaluated_long("range(10000000)", text), room));
  CHECK(ends_with(evaluated_long("range(90000).map(i, x.split(''))", text), room));
}

TEST_CASE("a result has at most 1 MiB") {
  const std::string names = "{\"x\": " + quoted(600'000) + "}";
  CHECK(ends_with(evaluated("x + x", names), "the result is larger than 1 MiB"));
  CHECK(ends_with(evaluated("[x, x]", names), "the result is larger than 1 MiB"));
  CHECK(evaluated("(x + x).size()", names) == "1200000");
  const auto both = expr::text_template::parse("${{ x }}${{ x }}").value();
  test::map_scope scope{names};
  expr::budget cost;
  CHECK(to_string(both.evaluate(scope, cost).failure()) == "resource_exhausted: the result is larger than 1 MiB");
}

TEST_CASE("a document that is filled in grows by at most 4 MiB") {
  std::string document = "[\"${{ x }}\"";
  for (int i = 0; i < 10; ++i) document += ",\"${{ x }}\"";
  test::map_scope scope{"{\"x\": " + quoted(600'000) + "}"};
  expr::budget cost;
  cost.work_left = 10'000'000;
  CHECK(to_string(expr::fill_json_template(document + "]", scope, cost).failure()) ==
        "resource_exhausted: [6]: " + room);
}

TEST_CASE("regular expressions take linear time") {
  const std::string names = "{\"x\": " + quoted(50'000) + "}";
  CHECK(evaluated("x.matches('^(a+)+$')", names) == "true");
  CHECK(evaluated("x.matches('(a*)*b')", names) == "false");
  CHECK(ends_with(evaluated("x.matches('(a?){500}a{500}b')", names), work));
  CHECK(ends_with(evaluated("range(5000).exists(i, 'a'.matches('(b{90}){90}' + string(i)))"), work));
}

TEST_CASE("the search for a text takes linear time") {
  // 300,000 * 150,000 comparisons would take a minute.
  const std::string names = "{\"x\": " + quoted(300'000) + ", \"y\": " + quoted(150'000) + "}";
  const auto begin = std::clock();
  CHECK(evaluated("x.contains(y + 'b')", names) == "false");
  CHECK(evaluated("x.contains('b' + y)", names) == "false");
  CHECK(evaluated("x.split(y + 'b').size()", names) == "1");
  CHECK(std::clock() - begin < 10 * CLOCKS_PER_SEC);  // processor time, to which other programs add nothing
}

TEST_CASE("JSON that becomes larger than 4 MiB is refused while it is read") {
  std::string many = "[0";
  for (int i = 0; i < 500'000; ++i) many += ",0";
  expr::budget cost;
  const auto what = expr::read_json(many + "]", cost);
  REQUIRE(!what);
  CHECK(to_string(what.failure()) == "resource_exhausted: " + room);
}
