// Valid plans that mix all features, with awkward values and an operator who interferes. See history.hpp.
#include <catch2/catch.hpp>
#include <cstdlib>
#include <iostream>
#include <map>
#include <optional>
#include <regex>
#include <string>

#include "tests/mixed_plans/history.hpp"

namespace hive::test::mixed {
namespace {

constexpr std::uint64_t default_histories = 80;

std::optional<std::uint64_t> number_setting(const char* variable) {
  const char* const text = std::getenv(variable);
  return text != nullptr ? std::optional{std::stoull(text)} : std::nullopt;
}

struct finding {
  std::uint64_t count = 0;
  std::uint64_t seed = 0;  // of the shortest history
  history_result shortest;
};

/// Failures that differ only in ids, hashes and numbers are the same finding.
std::string kind_of(const std::string& failure) {
  static const std::regex variable_part{R"([\w-]*\d[\w-]*)"};
  constexpr std::size_t bytes_max = 160;
  return std::regex_replace(failure.substr(0, 4 * bytes_max), variable_part, "N").substr(0, bytes_max);
}

void print_finding(const finding& found) {
  std::cout << "\nThe history of seed " << found.seed << ":\n";
  for (const std::string& line : found.shortest.log.lines) std::cout << line << '\n';
  std::cout << "Failure: " << found.shortest.failure << "\nThis is the shortest of " << found.count
            << " histories that fail in this way. Repeat it with:\n  HIVE_PROPERTY_SEED=" << found.seed
            << " HIVE_PROPERTY_SEQUENCES=1 scripts/test mixed_plan_tests\n";
}

/// The default run must do everything that the generator knows. If a change to the generator loses one by chance, make
/// that one more frequent.
void check_coverage(const coverage& seen) {
  const auto check_all = [&](std::initializer_list<const char*> names) {
    for (const char* name : names) {
      INFO("no history has had a successful '" << name << "'");
      CHECK(seen.contains(name));
    }
  };
  check_all({"array", "sub-plan", "array of sub-plans", "nested sub-plan", "definition", "definition as sub-plan",
             "input file", "output file", "outputs of an array", "outputs of a sub-plan", "resources", "limits",
             "true condition", "finally", "repeat", "wait for a signal", "throttling"});
  check_all({"name_by", "items_of", "glob", "output template"});
  check_all({"withheld variable", "run of a need", "group_by", "fingerprints", "external input"});
  check_all({"reason: cached", "reason: same_key_running", "reason: reused", "reason: condition_false",
             "reason: plan_limits", "reason: plan_deadline", "reason: plan_ended_early", "reason: run_timeout",
             "reason: total_timeout", "reason: bad_expression", "reason: parent_canceled"});
  check_all({"KIND_STEP", "KIND_SLEEP", "KIND_APPROVAL", "KIND_SIGNAL", "KIND_CALL", "call of a plan",
             "function restart", "canceled function", "reason: parked", "kept units", "emit", "publish"});
  check_all({"value: missing file", "value: broken file", "value: null", "value: wrong type", "value: not JSON",
             "value: odd number", "value: large value", "value: deep value"});
  check_all({"pause plan",        "resume plan", "cancel plan",     "cancel plan and cleanup",
             "retry plan",        "rerun plan",  "cancel task",     "retry task",
             "rerun function",    "move task",   "update task",     "purge",
             "approve step",      "reject step", "answer function", "signal",
             "pause queue",       "hold",        "change in bulk",  "drop cache",
             "delete definition", "worker lost"});
  check_all({"resolve step", "reason: resolved"});
  check_all({"canary on time", "wait named by explain", "file read by a worker", "file removed"});
}

}  // namespace

TEST_CASE("generated plans that mix all features break no rule, end, and leave nothing behind", "[generated]") {
  const auto first = number_setting("HIVE_PROPERTY_SEED");
  const auto count = number_setting("HIVE_PROPERTY_SEQUENCES");
  std::map<std::string, finding> findings;
  coverage seen;
  for (std::uint64_t index = 0; index < count.value_or(default_histories); ++index) {
    const std::uint64_t seed = first.value_or(1) + index;
    CAPTURE(seed);
    if (count) std::cout << "seed " << seed << std::endl;  // a sanitizer ends the process without Catch2's report
    history_result result = run_history(seed);
    for (const auto& [name, times] : result.log.seen) seen[name] += times;
    if (result.failure.empty()) continue;
    if (count) std::cout << "seed " << seed << " fails: " << result.failure << '\n';
    finding& found = findings[kind_of(result.failure)];
    if (++found.count > 1 && found.shortest.log.lines.size() <= result.log.lines.size()) continue;
    found.seed = seed;
    found.shortest = std::move(result);
  }
  for (const auto& [kind, found] : findings) print_finding(found);
  CHECK(findings.empty());
  if (!first && !count) check_coverage(seen);
}

}  // namespace hive::test::mixed
