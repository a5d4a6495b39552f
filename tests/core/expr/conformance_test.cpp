// The cases of CEL itself: cel_conformance.txt says where they come from and how they are written.
#include <fstream>
#include <string>

#include <catch2/catch.hpp>

#include "core/expr/expression.hpp"
#include "core/expr/json.hpp"
#include "tests/core/expr/map_scope.hpp"

using namespace hive;

namespace {

expr::value read(const std::string& json) {
  expr::budget cost;
  const auto what = expr::read_json(json, cost);
  INFO(json);
  REQUIRE(what);
  return *what;
}

/// What comes out, with its type: 2 and 2.0 are written alike.
std::string described(const result<expr::value>& what) {
  return what ? std::string{what->type_name()} + " " + write_json(*what, expr::whole_double::by_value) : "error";
}

std::string outcome(const std::string& source, const std::string& names) {
  const auto parsed = expr::expression::parse(source);
  if (!parsed) return "error";
  test::map_scope scope{names};
  expr::budget cost;
  const auto what = parsed->evaluate(scope, cost);
  return !what && what.failure().message.find("never equals") != std::string::npos ? "mixed types" : described(what);
}

}  // namespace

TEST_CASE("the conformance cases of CEL pass") {
  std::ifstream file{HIVE_SOURCE_DIR "/tests/core/expr/cel_conformance.txt"};
  int count = 0;
  int mixed_comparisons = 0;  // unlike CEL, a plan refuses to compare a string with a number or a boolean
  std::string section;
  std::string names = "{}";
  for (std::string line; std::getline(file, line);) {
    const std::size_t arrow = line.find(" --> ");
    if (line.starts_with("given ")) {
      names = line.substr(6);
    } else if (arrow == std::string::npos) {
      section = line;
    } else {
      std::string source = line.substr(0, arrow);
      if (source.starts_with("text ")) source = read(source.substr(5)).as_string();
      const std::string expected = line.substr(arrow + 5);
      INFO(section << "\n" << line);
      if (const std::string found = outcome(source, names); found == "mixed types")
        ++mixed_comparisons;
      else
        CHECK(found == (expected == "error" ? expected : described(read(expected))));
      names = "{}";
      ++count;
    }
  }
  CHECK(count > 600);
  CHECK(mixed_comparisons == 1);
}
