#pragma once

#include <cstdint>
#include <map>
#include <memory>
#include <optional>
#include <set>
#include <string>
#include <vector>

#include "core/machine/machine.hpp"
#include "core/tables/memory_tables.hpp"
#include "tests/core/model/command_grammar.hpp"

namespace hive::test {

/// A state machine that is driven by the command grammar, which refers to the machine's own records.
///
/// scripts/dev/releases/record-release also compiles this class and the grammar against a release.
class generated_history {
 public:
  /// Starts with empty tables, whose rules were never raised.
  generated_history(command_grammar& grammar, std::uint64_t seed);

  /// Generates a command that the current rules level knows, without applying it. Its plans have the plan flags.
  v1::Command generate();
  /// Applies the command and flushes the machine.
  v1::Outcome apply(const v1::Command& command);
  /// Applies a Tick as a follower does when the leader reports that the rule of this timer has failed.
  void skip(const v1::Command& tick, std::string_view timer);

  [[nodiscard]] const core::memory_tables& tables() const { return tables_; }
  [[nodiscard]] std::int64_t now_unix_ms() const { return now_unix_ms_; }
  /// The kinds of command that have succeeded, not counting idempotent replays.
  [[nodiscard]] const std::set<v1::Command::BodyCase>& succeeded() const { return succeeded_; }

 private:
  using record = std::shared_ptr<const google::protobuf::Message>;

  std::optional<std::string> variable(const std::string& name);
  record pick(const std::string& kind);
  record pick_task(const std::vector<v1::TaskState>& states, bool (*accepts)(const v1::TaskStatus&));

  command_grammar& grammar_;
  random_source random_;
  core::machine machine_;
  core::memory_tables tables_;
  std::int64_t now_unix_ms_ = 1'740'787'200'000;  // 2025-03-01
  std::uint64_t staged_plan_ = 0;
  std::uint64_t serial_ = 0;
  std::map<std::string, record> picked_;  // by kind: all references within one command mean the same record
  std::set<v1::Command::BodyCase> succeeded_;
};

/// Every rules level that a cluster can have, in ascending order.
std::vector<std::uint32_t> known_levels();

/// The command that raises the rules to `level`.
v1::Command raise_command(std::uint32_t level);

/// The names of the schema's commands that `level` knows and that are not in `succeeded`.
std::vector<std::string> missing_commands(std::uint32_t level, const std::set<v1::Command::BodyCase>& succeeded);

}  // namespace hive::test
