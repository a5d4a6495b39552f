#include "actors/entries/entry_machine.hpp"

#include <filesystem>
#include <fstream>

#include "config/logging.hpp"
#include "core/state/rules_level.hpp"
#include "core/tables/assertion.hpp"

#include <spdlog/spdlog.h>

namespace hive {
namespace {

/// A bug of this program, which cost its caller an answer and nobody else anything.
void note_broken_rule(const service_context& context, const v1::Command& command, const v1::Outcome& outcome,
                      task_id failing) {
  const auto* kind = v1::Command::descriptor()->FindFieldByNumber(static_cast<int>(command.body_case()));
  config::logger("ledger")->error(
      "a command was refused, please report it command={} task={} time_unix_ms={} by=\"{}\": {}",
      kind == nullptr ? "none" : kind->name(), failing.is_set() ? to_string(failing) : "none", command.time_unix_ms(),
      command.by(), outcome.status().message());
  if (context.probe != nullptr) context.probe->rule_broken();
  // For the report. Not in the log, which more people read than may see payloads.
  const auto path = std::filesystem::path(context.config.node.data_dir) / "refused-command.txt";
  std::ofstream kept(path);
  std::error_code failure;
  std::filesystem::permissions(path, std::filesystem::perms::owner_read | std::filesystem::perms::owner_write, failure);
  if (!failure) kept << command.DebugString();
}

}  // namespace

entry_machine::entry_machine(service_context_ptr context) : context_(std::move(context)), machine_(context_->limits) {
  if (!context_->config.cluster.is_on()) machine_.skip_digest();
}

result<void> entry_machine::load() try {
  is_loaded_ = false;
  const auto snapshot = context_->store->read();
  if (auto loaded = machine_.load(*snapshot); !loaded) return loaded;
  state_ = summarize(*snapshot);
  told_rules_ = state_.rules_level;
  tell(state_);
  context_->usage->apply(machine_.take_usage_changes());
  is_loaded_ = true;
  return {};
} catch (const core::table_error& problem) {
  return error{problem.code(), problem.what(), {}};
}

v1::Outcome entry_machine::execute(const v1::Command& command, core::table_transaction& tables, entry_result& entry) {
  v1::Outcome outcome = machine_.apply(command, tables, entry.effects);
  note(command, outcome, entry);
  return outcome;
}

void entry_machine::note(const v1::Command& command, const v1::Outcome& outcome, entry_result& entry) const {
  ++entry.commands;
  if (command.has_note_gap()) entry.gap_ms += command.note_gap().gap_ms();
  if (outcome.status().code() != v1::ERROR_CODE_INTERNAL) return;
  const auto& events = entry.effects.events;  // the newest one is rule.failed
  const bool is_told = machine_.failed_at() && !events.empty();
  note_broken_rule(*context_, command, outcome, {is_told ? events.back().rule().task_id() : 0});
}

void entry_machine::finish(core::table_transaction& tables, entry_result& entry) {
  HIVE_ASSERT(is_loaded_);  // else the caches have changes that were given up
  machine_.flush(tables);
  entry.state = summarize(tables);
  entry.usage = machine_.take_usage_changes();
}

void entry_machine::apply(std::uint64_t index, std::string_view payload, core::table_transaction& tables) {
  entry_result entry;
  core::apply_logged_entry(
      machine_, index, payload, tables, entry.effects,
      [&](const v1::Command& command, const v1::Outcome& outcome) { note(command, outcome, entry); });
  finish(tables, entry);
  add(std::move(entry));
}

void entry_machine::add(entry_result&& entry) {
  applied_.push_back(std::move(entry));
  state_ = applied_.back().state;
}

void entry_machine::publish(const entry_result& entry) {
  context_->time->gap_noted(entry.gap_ms);
  tell(entry.state);
  context_->usage->apply(entry.usage);
}

state_summary entry_machine::summarize(const core::table_reader& tables) const {
  return {machine_.applied_unix_ms(),
          machine_.next_due_unix_ms(tables),
          machine_.next_schedule_unix_ms(tables),
          machine_.digest(),
          machine_.rules_level(),
          machine_.has_queue_defaults()};
}

void entry_machine::tell(const state_summary& state) {
  context_->time->observe(state.applied_unix_ms, read_clocks(*context_));
  context_->has_queue_defaults = state.has_queue_defaults;
  // A node without a cluster raises the level at the start of its next entry, ahead of any request.
  context_->rules_level = context_->config.cluster.is_on() ? state.rules_level : core::rules_level_max;
  if (std::exchange(told_rules_, state.rules_level) != state.rules_level)
    config::logger("ledger")->info("the rules have level {} from here on", state.rules_level);
}

void entry_machine::keep_time(bool is_leader) {
  if (is_leader) {
    context_->time->lead(state_.applied_unix_ms, read_clocks(*context_));
  } else {
    context_->time->follow();
  }
}

}  // namespace hive
