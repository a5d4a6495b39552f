#include "tests/core/model/rules_digest.hpp"

#include "core/checker/check.hpp"
#include "core/records/event_rows.hpp"
#include "core/state/rules_level.hpp"
#include "core/tables/worded_rows.hpp"
#include "tests/core/model/generated_history.hpp"

namespace hive::test {
namespace {

constexpr std::uint64_t history_count = 120;
constexpr int history_commands = 300;
constexpr int lower_level_commands = 60;

void run_commands(generated_history& history, int count, fnv_digest& digest) {
  for (int i = 0; i < count; ++i) {
    const v1::Outcome outcome = history.apply(history.generate());
    digest.add(std::to_string(outcome.status().code()));
    digest.add(std::to_string(outcome.id()) + " " + std::to_string(outcome.is_replay()) + " " +
               std::to_string(outcome.state()) + " " + std::to_string(outcome.count()));
  }
}

void collect_expression_errors(const core::table_reader& tables, std::set<std::string>& errors) {
  core::scan_events(tables, 0, [&](const v1::Event& event) {
    if (event.task().reason() == v1::REASON_BAD_EXPRESSION) errors.insert(event.task().message());
    return true;
  });
}

}  // namespace

void add_tables(fnv_digest& digest, const core::table_reader& tables) {
  for (std::size_t i = 0; i < core::table_count; ++i) {
    const auto where = static_cast<core::table>(i);
    // Where shared rows end depends on the wording, so their events count one by one.
    if (where == core::table::event) {
      core::scan_events(tables, 0, [&](const v1::Event& event) {
        digest.add(core::without_wording(where, event.SerializeAsString()));
        return true;
      });
      continue;
    }
    tables.scan(where, "", [&](std::string_view key, std::string_view row) {
      digest.add(key);
      digest.add(core::without_wording(where, row));
      return true;
    });
  }
}

rules_fingerprint fingerprint_rules(command_grammar& grammar, std::uint32_t level) {
  rules_fingerprint found;
  fnv_digest digest;
  for (std::uint64_t seed = 1; seed <= history_count; ++seed) {
    generated_history history{grammar, seed};
    if (seed % 2 == 0 && level > core::rules_level_min) {
      history.apply(raise_command(level - 1));
      run_commands(history, lower_level_commands, digest);
    }
    history.apply(raise_command(level));
    run_commands(history, history_commands, digest);
    add_tables(digest, history.tables());
    found.succeeded.insert(history.succeeded().begin(), history.succeeded().end());
    collect_expression_errors(history.tables(), found.expression_errors);
    const v1::CheckResponse checked = core::check(history.tables());
    for (const std::string& violation : checked.violations())
      found.violations.insert("seed " + std::to_string(seed) + ": " + violation);
  }
  found.digest = digest.value();
  return found;
}

}  // namespace hive::test
