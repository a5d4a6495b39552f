// hive has two JSON scanners: core/expr/notation/json_scanner.hpp says why. They must accept the same documents.
#include <array>
#include <catch2/catch.hpp>
#include <random>
#include <string>
#include <string_view>

#include "base/json_scanner.hpp"
#include "core/expr/json.hpp"
#include "core/expr/json_template.hpp"

namespace hive {
namespace {

/// A valid document with up to three pieces of it removed or replaced.
std::string mutated_document(std::mt19937& random) {
  constexpr std::array<std::string_view, 3> documents{
      R"({"a": [1, -0.5e+3, true, null], "b": {"c": "x\n\u00e9\ud83d\ude00"}})", R"(["\"\\\/", 10E2, [], {}, false])",
      " \"z\xC3\xBCrich\" "};
  constexpr std::array<std::string_view, 26> pieces{
      "",  "{", "}",  "[",  "]", ",", ":",  "\"",  "\\",      "0",       "-",    "+",    ".",
      "e", " ", "\n", "\f", "~", "/", "\1", "\\u", "\\ud800", "\\udc00", "\xFF", "null", {"\0", 1}};
  std::string text{documents[random() % documents.size()]};
  for (auto changes = random() % 4; changes > 0; --changes) {
    const std::size_t at = random() % (text.size() + 1);
    const std::size_t removed = random() % 3;
    text.replace(at, removed, pieces[random() % pieces.size()]);
  }
  return text;
}

TEST_CASE("both JSON scanners accept the same documents and read the same strings") {
  std::mt19937 random{1};
  int accepted = 0;
  constexpr int documents = 20'000;
  for (int i = 0; i < documents; ++i) {
    const std::string text = mutated_document(random);
    const bool is_valid = check_json(text).has_value();
    if (expr::check_json_template(text).has_value() != is_valid) FAIL("only one scanner accepts " << text);
    accepted += is_valid ? 1 : 0;
    json_scanner scanner{text};
    if (!is_valid || scanner.next() != json_token::string) continue;
    expr::budget cost;
    REQUIRE(expr::read_json(text, cost).value().as_string() == json_string_value(scanner.token()));
  }
  CHECK(accepted > documents / 10);
  CHECK(accepted < documents / 2);
}

TEST_CASE("the JSON scanners differ in the position of an error, and in the stored form of numbers") {
  expr::budget cost;
  CHECK_THAT(check_json(R"("\u12x4")").failure().message, Catch::EndsWith("column 2"));
  CHECK_THAT(expr::read_json(R"("\u12x4")", cost).failure().message, Catch::Contains("at byte 6"));
  CHECK_FALSE(check_json(R"([7~"007"])"));
  CHECK(expr::read_stored_json(R"([7~"007"])", cost));
}

}  // namespace
}  // namespace hive
