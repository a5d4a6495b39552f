// The result of a rehearsal, for people and for pipelines.
#include <algorithm>
#include <array>

#include "client/rehearsal.hpp"
#include "config/json_text.hpp"

namespace hive {
namespace {

std::ptrdiff_t count_of(const rehearsal& found, rehearsed_run::verdict outcome) {
  return std::ranges::count(found.runs, outcome, &rehearsed_run::outcome);
}

}  // namespace

int rehearsal::exit_status() const {
  if (runs.empty()) return 0;
  return count_of(*this, rehearsed_run::verdict::unchecked) == std::ssize(runs) ? 2 : 1;
}

std::string to_string(const rehearsal& found) {
  constexpr std::array<const char*, 3> words{"bug", "warning", "unchecked"};
  const auto word_for = [&](rehearsed_run::verdict outcome) { return words.at(static_cast<std::size_t>(outcome)); };
  std::string text;
  for (const rehearsed_run& run : found.runs) {
    const std::string version = run.version.empty() ? "" : run.version + "  ";
    text += run.task_id + "  " + run.task_type + "  " + version + word_for(run.outcome) + "\n";
    for (const std::string& message : run.messages) text += "  " + config::escape_control_characters(message) + "\n";
  }
  std::string problems;
  for (const auto outcome : {rehearsed_run::verdict::bug, rehearsed_run::verdict::warning}) {
    if (const auto count = count_of(found, outcome); count > 0)
      problems += (problems.empty() ? "" : ", ") + std::to_string(count) + " with a " + word_for(outcome);
  }
  text += std::to_string(found.checked) + (found.checked == 1 ? " run checked" : " runs checked");
  if (found.checked > 0) text += ": " + (problems.empty() ? "all would continue" : problems);
  if (const auto count = count_of(found, rehearsed_run::verdict::unchecked); count > 0)
    text += "; " + std::to_string(count) + " could not be checked";
  return text + "\n";
}

}  // namespace hive
