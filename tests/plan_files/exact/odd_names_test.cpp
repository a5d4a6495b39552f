#include <string>

#include <catch2/catch.hpp>

#include "plan_files/plan_files.hpp"

TEST_CASE("Mermaid shows an odd step name as it is") {
  const auto [name, label] = GENERATE(table<std::string, std::string>({
      {"build_all-2.x", "build_all-2.x"},
      {"`a`", "#96;a#96;"},
      {"%%{init}%%", "#37;#37;#123;init#125;#37;#37;"},
      {"direction TB", "direction#32;TB"},
      {"1. _a_ *b*", "1#46;#32;#95;a#95; #42;b#42;"},
      {"fa:fa-x $$&amp;\\n", "fa#58;fa-x #36;#36;#38;amp#59;#92;n"},
      {"a\xC2\x9B\xE2\x80\xAE", "a#lt;U+009B#gt;#lt;U+202E#gt;"},
  }));
  CHECK(hive::plan_files::to_mermaid({{name, {}}}) == "flowchart LR\n  s0[\"" + label + "\"]\n");
}

TEST_CASE("dot shows an odd step name as it is, and writes no control characters") {
  const auto [name, line] = GENERATE(table<std::string, std::string>({
      {"%1", R"("\%1" [label="%1"];)"},
      {"a&lt;", R"("a&lt;" [label="a&amp;lt;"];)"},
      {"a\xC2\x9B", R"("a\u009B" [label="a<U+009B>"];)"},
  }));
  CHECK_THAT(hive::plan_files::to_dot("g", {{name, {}}}), Catch::Contains(line));
  const std::string text =
      hive::plan_files::to_dot("\xC2\x9D", {{"a", {}, hive::v1::TASK_STATE_UNSPECIFIED, "if '\x1B'"}});
  CHECK(text.find_first_of("\x1B\x9D") == std::string::npos);
}
