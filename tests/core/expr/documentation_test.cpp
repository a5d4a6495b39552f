// Every example in docs/reference/expressions.md holds.
#include <fstream>
#include <regex>
#include <string>

#include <catch2/catch.hpp>

#include "core/expr/text_template.hpp"
#include "tests/core/expr/map_scope.hpp"

using namespace hive;

namespace {

std::string text_of(const char* file) {
  std::ifstream stream{file};
  return {std::istreambuf_iterator<char>{stream}, {}};
}

/// What stands behind a line that is `begin`, up to the end of the block.
std::string block_of(const std::string& text, const std::string& begin) {
  const std::size_t at = text.find(begin);
  REQUIRE(at != std::string::npos);
  const std::size_t inside = at + begin.size();
  return text.substr(inside, text.find("```", inside) - inside);
}

/// What an example gives: as a template if it looks like one, else as an expression.
std::string outcome(const std::string& source, const std::string& names) {
  if (source.find("{{") == std::string::npos) return test::evaluated(source, names);
  test::map_scope scope{names};
  expr::budget cost;
  return to_text(expr::text_template::parse(source).value().evaluate(scope, cost).value());
}

}  // namespace

TEST_CASE("every example in docs/reference/expressions.md holds") {
  const std::string page = text_of(HIVE_SOURCE_DIR "/docs/reference/expressions.md");
  const std::string names = block_of(page, "```json\n");
  // `expression` → `what comes out`
  const std::regex example{"`([^`\n]+)` → `([^`\n]+)`"};
  int count = 0;
  for (std::sregex_iterator found{page.begin(), page.end(), example}; found != std::sregex_iterator{};
       ++found, ++count) {
    const std::string source = std::regex_replace((*found)[1].str(), std::regex{R"(\\\|)"}, "|");  // of a table
    INFO(source);
    CHECK(outcome(source, names) == (*found)[2].str());
  }
  CHECK(count > 40);
}
