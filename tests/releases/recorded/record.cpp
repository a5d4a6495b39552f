// Records a log and a data folder with the code of a release. scripts/dev/record-release compiles and runs it.
//
//     record OUTPUT_FOLDER LEVEL
//
// OUTPUT_FOLDER/member is a member's store whose log has every kind of command, none of them applied yet.
// OUTPUT_FOLDER/data is the data folder of a killed standalone node, and holds the result of that log.
#include <cstdlib>
#include <iostream>

#include "core/checker/check.hpp"
#include "core/machine/commands.hpp"
#include "core/machine/limit_rules.hpp"
#include "core/machine/rules_level.hpp"
#include "core/queries/queries.hpp"
#include "hive/v1/replication.pb.h"
#include "persistence/store.hpp"
#include "replication/log/table_log_store.hpp"
#include "tests/core/model/generated_history.hpp"
#include "tests/core/model/rules_digest.hpp"

namespace {

using namespace hive;
using core::table;

constexpr std::size_t entries_min = 700;
constexpr std::size_t entries_max = 1500;
constexpr std::uint64_t seeds_max = 200;
constexpr std::size_t entry_head_bytes = 16;

void require(bool holds, const std::string& what) {
  if (!holds) throw std::runtime_error{what};
}

/// A history and the log entries that made it.
struct recording {
  test::generated_history history;
  std::vector<v1::CommandBatch> log = {};

  v1::CommandBatch& add_entry(const v1::Command& command) {
    v1::CommandBatch& entry = log.emplace_back();
    *entry.add_commands() = command;
    entry.mutable_verdict();
    return entry;
  }
  void apply(v1::Command command) {
    if (command.time_unix_ms() == 0) command.set_time_unix_ms(history.now_unix_ms());
    add_entry(command);
    history.apply(command);
  }
};

/// Whether every table that commands fill at this level has a row.
bool has_every_record(const core::table_reader& tables, std::uint32_t level) {
  const std::set<table> filled_otherwise{table::log, table::log_meta, table::failed_timer};
  const table last = level == core::rules_level_min ? table::token : static_cast<table>(core::table_count - 1);
  for (std::size_t i = 0; i <= static_cast<std::size_t>(last); ++i) {
    const auto where = static_cast<table>(i);
    if (tables.size(where) == 0 && !filled_otherwise.contains(where)) return false;
  }
  return true;
}

/// The end of a log has only such commands, so that short-lived records accumulate.
bool adds_records(const v1::Command& command) {
  return core::needs_room(command) || command.has_create_token() || command.has_set_webhook() ||
         command.has_set_limit() || command.has_hold_limit() || command.has_register_worker() ||
         command.has_offer_slots() || command.report().has_log() ||
         command.control_plan().action() == v1::ControlPlan::ACTION_PAUSE;
}

/// A node that opens the data must not post anything.
void pause_webhooks(recording& made) {
  const auto listed = core::list_webhooks(made.history.tables(), {});
  for (const v1::Webhook& webhook : listed->webhooks()) {
    v1::Command command;
    command.mutable_pause_webhook()->set_name(webhook.name());
    command.mutable_pause_webhook()->set_is_paused(true);
    made.apply(command);
  }
}

/// Adds an entry whose rule failed on the leader, at a timer that the data can do without. False if there is none.
bool fail_spare_timer(recording& made) {
  std::string spare;
  made.history.tables().scan(table::timer, "", [&](std::string_view timer, std::string_view) {
    core::memory_tables without = made.history.tables();
    without.erase(table::timer, timer);
    if (core::check(without).violations().empty()) spare = timer;
    return spare.empty();
  });
  if (spare.empty()) return false;
  v1::Command tick;
  tick.set_time_unix_ms(made.history.now_unix_ms());
  tick.mutable_tick()->set_limit(1);
  made.add_entry(tick).mutable_verdict()->add_failed_rules()->set_timer(spare);
  made.history.skip(tick, spare);
  return true;
}

/// False if this history does not reach a state with every kind of command and record.
bool generate(recording& made, std::uint32_t level) {
  v1::Command limits;
  *limits.mutable_set_limits() = core::set_limits({});
  made.apply(limits);
  if (level > core::rules_level_min) made.apply(test::raise_command(level));
  while (made.log.size() < entries_max) {
    const v1::Command command = made.history.generate();
    if (made.log.size() >= entries_min && !adds_records(command)) continue;
    made.apply(command);
    if (made.log.size() < entries_min || !has_every_record(made.history.tables(), level)) continue;
    if (!test::missing_commands(level, made.history.succeeded()).empty()) continue;
    pause_webhooks(made);
    return fail_spare_timer(made);
  }
  return false;
}

std::unique_ptr<persistence::store> open_store(const std::filesystem::path& folder) {
  persistence::store_options options;
  options.folder = folder;
  options.writes_through = false;
  auto opened = persistence::store::open(options);
  require(static_cast<bool>(opened), "cannot open " + folder.string());
  return std::move(*opened);
}

void write_log(const std::vector<v1::CommandBatch>& entries, const std::filesystem::path& folder) {
  const auto store = open_store(folder);
  const auto transaction = store->write();
  replication::table_log_store log{*transaction};
  const replication::configuration members{{{replication::node_id{1}, "127.0.0.1:9"}}};
  require(static_cast<bool>(replication::found_cluster(log, members)), "cannot found the cluster");
  replication::log_index index = log.load().last;
  for (const v1::CommandBatch& batch : entries) {
    const std::string payload = std::string(entry_head_bytes, '\0') + batch.SerializeAsString();
    log.append(++index, std::make_shared<const replication::log_entry>(
                            replication::log_entry{1, replication::entry_type::command, payload}));
  }
  require(static_cast<bool>(transaction->commit()), "cannot write the log");
}

/// Leaves the task statuses in the redo log and the rest in the data file, provided that the process exits at once.
void write_state(const core::table_reader& tables, persistence::store& store) {
  for (const bool is_recent : {false, true}) {
    const auto transaction = store.write();
    for (std::size_t i = 0; i < core::table_count; ++i) {
      const auto where = static_cast<table>(i);
      if ((where == table::task_status) != is_recent) continue;
      tables.scan(where, "", [&](std::string_view key, std::string_view row) {
        transaction->put(where, key, row);
        return true;
      });
    }
    require(transaction->commit() && (is_recent || store.checkpoint()), "cannot write the state");
  }
  require(store.figures().recent_bytes > 0, "a checkpoint has emptied the redo log; record again");
}

[[noreturn]] void record(test::command_grammar& grammar, const std::filesystem::path& output, std::uint32_t level) {
  std::cout << "level " << level << ": digest 0x" << std::hex << test::fingerprint_rules(grammar, level).digest
            << std::dec << '\n';
  for (std::uint64_t seed = 1; seed <= seeds_max; ++seed) {
    recording made{{grammar, seed}};
    if (!generate(made, level)) continue;
    std::cout << "level " << level << ": " << made.log.size() << " entries from seed " << seed << '\n' << std::flush;
    write_log(made.log, output / "member");
    const auto store = open_store(output / "data");
    write_state(made.history.tables(), *store);
    std::_Exit(0);  // like a killed node, without a last checkpoint
  }
  throw std::runtime_error{"no history has every kind of command and record: extend the grammar"};
}

}  // namespace

int main(int argc, char** argv) try {
  require(argc == 3, "usage: record OUTPUT_FOLDER LEVEL");
  test::command_grammar grammar;
  record(grammar, argv[1], static_cast<std::uint32_t>(std::stoul(argv[2])));
} catch (const std::exception& failure) {
  std::cerr << "record: " << failure.what() << '\n';
  return 1;
}
