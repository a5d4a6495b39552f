// Random expressions. HIVE_PROPERTY_SEED: the first seed, HIVE_PROPERTY_SEQUENCES: how many; a failure names its seed.
#include <cstdlib>
#include <fstream>
#include <random>
#include <string>

#include <catch2/catch.hpp>

#include "core/expr/expression.hpp"
#include "core/expr/json.hpp"
#include "core/expr/json_template.hpp"
#include "core/expr/text_template.hpp"
#include "tests/core/expr/map_scope.hpp"
#include "tests/core/expr/reference_evaluator.hpp"

using namespace hive;

namespace {

std::uint64_t setting(const char* name, std::uint64_t otherwise) {
  const char* text = std::getenv(name);
  return text == nullptr ? otherwise : std::stoull(text);
}

/// With their types: 2 and 2.0 differ.
std::string described(const nlohmann::json& what) {
  if (what.is_number_float()) return "double " + expr::write_json(expr::value{what.get<double>()});
  if (!what.is_array()) return what.dump();
  std::string text = "[";
  for (const auto& element : what) text += described(element) + " ";
  return text + "]";
}

std::string described(const expr::value& what) {
  if (what.is_double()) return "double " + expr::write_json(what);
  if (!what.is_list()) return expr::write_json(what);
  std::string text = "[";
  for (const auto& element : what.as_list()) text += described(element) + " ";
  return text + "]";
}

std::string expected(const test::operation& what) {
  try {
    std::vector<nlohmann::json> variables;
    return described(test::evaluate_reference(what, variables));
  } catch (const test::evaluation_failed&) {
    return "error";
  }
}

std::string found(const expr::expression& what) {
  test::map_scope scope;
  expr::budget cost;
  const auto value = what.evaluate(scope, cost);
  if (value) return described(*value);
  return value.failure().code == errc::invalid_argument ? "error" : value.failure().message;
}

/// Expressions of CEL's own tests and some of ours, to be broken.
std::vector<std::string> known_sources() {
  std::vector<std::string> sources{"x.matches('^(?i)a[b-c]{2,3}(d|e)*?\\\\d$')", "steps['a-b'].json.x[0].y + `c`",
                                   "[1, 2].map(x, x > 1, {'a': x}).flatten()", "r'''a\\b''' + \"\\u00e9\\x41\\101\""};
  std::ifstream file{HIVE_SOURCE_DIR "/tests/core/expr/cel_conformance.txt"};
  for (std::string line; std::getline(file, line);) {
    if (const std::size_t arrow = line.find(" --> "); arrow != std::string::npos)
      sources.push_back(line.substr(0, arrow));
  }
  return sources;
}

/// Some bytes of `source` removed, doubled, or replaced by parts of `other`.
std::string broken(std::string source, const std::string& other, std::mt19937_64& random) {
  static const std::string signs = "()[]{}'\"\\.,:?+-*/%!<>=&|`0159xeu \n\xC3\xFF$";
  for (std::uint64_t count = 1 + random() % 4; count > 0; --count) {
    const std::size_t at = random() % (source.size() + 1);
    const std::size_t length = random() % 6;
    switch (random() % 4) {
      case 0:
        source.erase(at, length);
        break;
      case 1:
        source.insert(at, source.substr(at, length));
        break;
      case 2:
        source.insert(at, 1, signs[random() % signs.size()]);
        break;
      default:
        source.insert(at, other.substr(random() % (other.size() + 1), 2 * length));
    }
  }
  return source;
}

}  // namespace

TEST_CASE("random expressions mean what the reference evaluator says, also after they were written and read again") {
  const std::uint64_t first = setting("HIVE_PROPERTY_SEED", 1);
  const std::uint64_t count = setting("HIVE_PROPERTY_SEQUENCES", 10'000);
  std::uint64_t values = 0;
  for (std::uint64_t seed = first; seed < first + count; ++seed) {
    const test::operation what = test::operation_generator{seed}.any(4);
    const std::string source = test::source_of(what);
    if (source.size() > 4000) continue;
    INFO("HIVE_PROPERTY_SEED=" << seed << " HIVE_PROPERTY_SEQUENCES=1: " << source);
    const auto parsed = expr::expression::parse(source);
    REQUIRE(parsed);
    const std::string wanted = expected(what);
    REQUIRE(found(*parsed) == wanted);
    const auto again = expr::expression::parse(parsed->to_text());
    REQUIRE(again);
    REQUIRE(again->to_text() == parsed->to_text());
    REQUIRE(found(*again) == wanted);
    values += wanted == "error" ? 0 : 1;
  }
  CHECK((count < 100 || values > count / 3));
}

TEST_CASE("broken expressions and templates are refused or evaluated, and nothing else happens") {
  const std::uint64_t first = setting("HIVE_PROPERTY_SEED", 1);
  const std::uint64_t count = setting("HIVE_PROPERTY_SEQUENCES", 10'000);
  const std::vector<std::string> sources = known_sources();
  test::map_scope scope{R"({"x": "abc", "a": [0, {"b": 1}], "steps": {"a-b": {"json": {"x": [{"y": 1}]}}}})"};
  for (std::uint64_t seed = first; seed < first + count; ++seed) {
    std::mt19937_64 random{seed};
    const std::string source = broken(sources[random() % sources.size()], sources[random() % sources.size()], random);
    INFO("HIVE_PROPERTY_SEED=" << seed << " HIVE_PROPERTY_SEQUENCES=1: " << source);
    expr::budget cost;
    cost.work_left = 5'000;
    if (const auto text = expr::text_template::parse("${{" + source + "}} ${{ x }}")) (void)text->evaluate(scope, cost);
    (void)expr::fill_json_template("{\"a\": [\"${{" + source + "}}\", 1]}", scope, cost);
    const auto parsed = expr::expression::parse(source);
    if (!parsed) continue;
    (void)parsed->evaluate(scope, cost);
    const auto again = expr::expression::parse(parsed->to_text());
    REQUIRE(again);
    REQUIRE(again->to_text() == parsed->to_text());
    REQUIRE(again->references() == parsed->references());
  }
}
