#include "core/expr/regex/regex.hpp"

#include <random>
#include <regex>
#include <string>

#include <catch2/catch.hpp>

using namespace hive;

namespace {

std::string matched(std::string_view pattern, std::string_view text) {
  const auto parsed = expr::regex::parse(pattern);
  if (!parsed) return parsed.failure().message;
  expr::budget cost;
  const auto is_match = parsed->matches(text, cost);
  return is_match ? (*is_match ? "yes" : "no") : is_match.failure().message;
}

struct regex_case {
  std::string pattern;
  std::vector<std::string> matching;
  std::vector<std::string> others;
};

}  // namespace

TEST_CASE("regular expressions have RE2's syntax") {
  const std::vector<regex_case> cases{
      {"", {"", "a"}, {}},
      {"b", {"abc"}, {"", "ac"}},
      {"^b|c$", {"ba", "ac"}, {"abd"}},
      {"^(a|b)*$", {"", "abba"}, {"abc"}},
      {"^a{2}$", {"aa"}, {"a", "aaa"}},
      {"^a{2,}$", {"aa", "aaaa"}, {"a"}},
      {"^a{1,3}$", {"a", "aaa"}, {"", "aaaa"}},
      {"^a{0}b$", {"b"}, {"ab"}},
      {"^a{,2}$", {"a{,2}"}, {"aa"}},
      {"^x{a}$", {"x{a}"}, {}},
      {"^a+?b*?c??$", {"a", "aabbc"}, {"b"}},
      {"^.$", {"a", "\u00e9", "\U0001F600"}, {"\n", "", "ab"}},
      {"(?s)^.$", {"\n"}, {}},
      {"^b$", {"b"}, {"a\nb"}},
      {"(?m)^b$", {"a\nb\nc", "b"}, {"ab"}},
      {"\\Ab\\z", {"b"}, {"b\n", "ab"}},
      {"^[a-c]$", {"a", "c"}, {"d", "-"}},
      {"^[^a-c]$", {"d", "\n", "\u00e9"}, {"a"}},
      {"^[]a-]$", {"]", "a", "-"}, {"b"}},
      {"^[\\d\\-x]$", {"5", "-", "x"}, {"d"}},
      {"^[[:alpha:]_]$", {"a", "_"}, {"1"}},
      {"^[[:^digit:]]$", {"a"}, {"1"}},
      {"^[\u00e0-\u00ff]$", {"\u00e9"}, {"e", "\u0100"}},
      {"^\\d\\D\\s\\S\\w\\W$", {"1a a_-"}, {"aa a_-", "1a a_a"}},
      {"^\\x41\\x{1F600}\\101\\.$", {"A\U0001F600A."}, {"A\U0001F600Ax"}},
      {"^\\Qa.b*\\E+$", {"a.b*", "a.b**"}, {"aab"}},
      {"(?i)^ab[c-d]$", {"ABC", "abD"}, {"abe"}},
      {"(?i)\u00e9", {"\u00e9"}, {"\u00c9"}},
      {"^(?i:a)b$", {"Ab"}, {"AB"}},
      {"^(?i)a(?-i)b$", {"Ab"}, {"AB"}},
      {"^(?:a|b)(?P<name>c)(?<other>d)$", {"acd"}, {"ac"}},
      {"^(a*)*$", {"", "aaa"}, {"b"}},
      {"^(|a)+$", {"", "aa"}, {"b"}},
      {"a||b", {"", "x"}, {}},
  };
  for (const auto& [pattern, matching, others] : cases) {
    for (const auto& text : matching) {
      INFO(pattern << " on " << text);
      CHECK(matched(pattern, text) == "yes");
    }
    for (const auto& text : others) {
      INFO(pattern << " on " << text);
      CHECK(matched(pattern, text) == "no");
    }
  }
}

TEST_CASE("what is no regular expression, or none in linear time, is refused") {
  const std::vector<std::pair<std::string, std::string>> cases{
      {"(", "a '(' without ')'"},
      {")", "a ')' without '('"},
      {"[a", "a '[' without ']'"},
      {"[b-a]", "a bad range in [ ]"},
      {"[[:nope:]]", "an unknown class [:nope:]"},
      {"*", "nothing to repeat"},
      {"a**", "two repetitions in a row"},
      {"a{3,2}", "a repetition whose maximum is below its minimum"},
      {"a{1001}", "more than 1000 repetitions"},
      {"(a{1000}){1000}", "more than 10,000 instructions"},
      {"(a)\\1", "a backreference, which is not supported"},
      {"\\bword", "an unknown escape \\b"},
      {"\\pL", "an unknown escape \\p"},
      {"\\", "a '\\' at its end"},
      {"(?=a)", "an unknown kind of group"},
      {"(?<=a)", "a group with a bad name"},
      {"\\x{110000}", "an escape beyond \\x{10FFFF}"},
  };
  for (const auto& [pattern, problem] : cases) {
    CHECK(matched(pattern, "") == "the regular expression '" + pattern + "' has " + problem);
  }
  CHECK(matched(std::string(100, '('), "").ends_with("has groups nested more than 64 levels deep"));
  CHECK(matched(std::string(5000, 'a'), "") == "the regular expression is longer than 4096 bytes");
}

TEST_CASE("the matcher agrees with that of the standard library") {
  std::mt19937_64 random{1};
  const auto below = [&random](std::size_t end) { return random() % end; };
  const std::vector<std::string> pieces{"a",     "b",      "c",     ".",    "[ab]", "[^a]",
                                        "(a|b)", "(ab|c)", "(a*b)", "(b|)", "^",    "$"};
  const std::vector<std::string> signs{"", "", "", "*", "+", "?", "{2}", "{1,2}", "{0,1}"};
  for (int i = 0; i < 3'000; ++i) {
    std::string pattern;
    for (std::size_t count = 1 + below(5); count > 0; --count) {
      const std::string& piece = pieces[below(pieces.size())];
      pattern += piece;
      if (piece != "^" && piece != "$") pattern += signs[below(signs.size())];
      if (below(6) == 0) pattern += '|';
    }
    const std::regex reference{pattern};
    for (int j = 0; j < 5; ++j) {
      std::string text;
      for (std::size_t count = below(7); count > 0; --count) text += static_cast<char>('a' + below(3));
      INFO(pattern << " on " << text);
      CHECK(matched(pattern, text) == (std::regex_search(text, reference) ? "yes" : "no"));
    }
  }
}
