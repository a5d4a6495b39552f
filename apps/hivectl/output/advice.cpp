#include "apps/hivectl/output/advice.hpp"

#include <unistd.h>

#include <algorithm>
#include <iostream>
#include <optional>
#include <utility>

#include "apps/hivectl/output/terminal_text.hpp"
#include "base/utf8.hpp"

namespace hive::hivectl {
namespace {

/// Not set unless advice is being collected.
std::optional<std::vector<std::string>>& kept_advice() {
  static std::optional<std::vector<std::string>> lines;
  return lines;
}

}  // namespace

void advise(std::string_view prefix, const std::string& text) {
  if (kept_advice() || ::isatty(STDERR_FILENO) == 1) advise_of_plan(prefix, text);
}

void advise_of_plan(std::string_view prefix, const std::string& text) {
  if (auto& kept = kept_advice()) {
    kept->push_back(as_utf8(text));
  } else {
    std::cerr << prefix << one_line(text) << "\n";
  }
}

void print_warnings(const std::vector<std::string>& warnings, const std::vector<std::string>& advice) {
  for (const std::string& line : warnings) {
    if (std::ranges::find(advice, line) != advice.end()) {
      advise_of_plan("warning: ", line);
    } else {
      std::cerr << "warning: " << one_line(line) << "\n";
    }
  }
}

void collect_advice() { kept_advice().emplace(); }

std::vector<std::string> take_advice() {
  auto& kept = kept_advice();
  return kept ? std::exchange(*kept, {}) : std::vector<std::string>{};
}

}  // namespace hive::hivectl
