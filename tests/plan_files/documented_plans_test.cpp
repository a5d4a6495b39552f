// The plans that the documentation shows are plans.
#include <fstream>
#include <sstream>
#include <string>
#include <vector>

#include <catch2/catch.hpp>

#include "plan_files/plan_files.hpp"

using namespace hive;

namespace {

/// Blocks of YAML that have steps.
std::vector<std::string> plans_of(const std::string& page) {
  std::ifstream file{std::string{HIVE_SOURCE_FOLDER "/"} + page};
  std::vector<std::string> plans;
  std::string block;
  bool is_inside = false;
  for (std::string line; std::getline(file, line);) {
    if (line.starts_with("```")) {
      if (is_inside && block.find("steps:") != std::string::npos) plans.push_back(block);
      is_inside = !is_inside && line == "```yaml";
      block.clear();
    } else if (is_inside) {
      block += line + "\n";
    }
  }
  return plans;
}

}  // namespace

TEST_CASE("every plan in the documentation can be submitted") {
  for (const std::string page : {"docs/plan_files.md", "README.md"}) {
    const auto plans = plans_of(page);
    CHECK_FALSE(plans.empty());
    for (const std::string& text : plans) {
      const auto read = plan_files::read_plan(text, page);
      INFO(text << (read ? "" : read.failure().message));
      CHECK(read);
    }
  }
}
