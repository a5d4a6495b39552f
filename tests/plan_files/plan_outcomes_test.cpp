// What becomes of each step of small plans: the files in outcomes/ are the rules, sentence by sentence.
#include <sstream>
#include <string>
#include <vector>

#include <catch2/catch.hpp>

#include "tests/plan_files/plan_player.hpp"
#include "tests/scenario_files.hpp"

using namespace hive::test;

namespace {

/// A file has cases with an empty line between them: a sentence (#), a plan, a script (|) and what came of it (>).
std::string play_file(const std::string& text) {
  std::istringstream lines(text);
  std::string played;
  std::string plan;
  std::vector<std::string> script;
  const auto end_case = [&] {
    if (!plan.empty()) played += plan_player{}.play(plan, script);
    plan.clear();
    script.clear();
  };
  for (std::string line; std::getline(lines, line);) {
    if (line.starts_with("> ") || line.starts_with(">  ")) continue;
    if (line.empty()) end_case();
    if (line.starts_with("| ")) {
      script.push_back(line.substr(2));
    } else if (!line.empty() && line[0] != '#') {
      plan += line + "\n";
    }
    played += line + "\n";
  }
  end_case();
  return played;
}

}  // namespace

TEST_CASE("each step of a plan becomes what the rules say") { check_scenarios(HIVE_PLAN_OUTCOMES, play_file); }
