// Records a log and a data folder with the code of a release. scripts/dev/releases/record-release compiles and runs it.
//
//     record OUTPUT_FOLDER LEVEL
//
// OUTPUT_FOLDER/member is a member's store whose log has every kind of command, none of them applied yet.
// OUTPUT_FOLDER/data is the data folder of a killed standalone node, and holds the result of that log.
#include <algorithm>
#include <cstdlib>
#include <iostream>

#include "core/checker/check.hpp"
#include "core/machine/commands.hpp"
#include "core/machine/limit_rules.hpp"
#include "core/queries/queries.hpp"
#include "core/tables/keys.hpp"
#include "hive/v1/replication.pb.h"
#include "persistence/store.hpp"
#include "replication/log/table_log_store.hpp"
#include "tests/core/model/generated_history.hpp"
#include "tests/core/model/rules_digest.hpp"

namespace {

using namespace hive;
using core::table;

constexpr std::size_t entries_min = 3000;
constexpr std::size_t further_entries_max = 1800;
constexpr std::size_t draws_max = 12;
constexpr std::size_t last_tries_max = 2000;
constexpr std::uint64_t seeds_max = 200;
constexpr std::size_t entry_head_bytes = 16;

void require(bool holds, const std::string& what) {
  if (!holds) throw std::runtime_error{what};
}

/// Makes the retention by outcome of a task or queue last a week, so that a node that opens the data purges nothing.
void lengthen_retention(auto& owner) {
  if (!owner.has_retention()) return;
  constexpr std::int64_t week_ms = 7LL * 86'400'000;
  owner.mutable_retention()->set_completed_ms(week_ms);
  owner.mutable_retention()->set_failed_ms(week_ms);
  owner.mutable_retention()->set_canceled_ms(week_ms);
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
    if (command.create_task().has_spec()) lengthen_retention(*command.mutable_create_task()->mutable_spec());
    if (command.set_queue().has_queue()) lengthen_retention(*command.mutable_set_queue()->mutable_queue());
    add_entry(command);
    history.apply(command);
  }
};

/// The tables that commands fill, and that have no row.
std::set<std::string> empty_tables(const core::table_reader& tables) {
  const std::set<table> filled_otherwise{table::log, table::log_meta, table::failed_timer};
  std::set<std::string> empty;
  for (std::size_t i = 0; i < core::table_count; ++i) {
    const auto where = static_cast<table>(i);
    if (tables.size(where) == 0 && !filled_otherwise.contains(where)) empty.emplace(core::table_names.at(i));
  }
  return empty;
}

/// Chooses the commands at the end of a log, by trying them on a copy of the state. They must succeed and empty no
/// table, so that short-lived records accumulate.
class rehearsal {
 public:
  explicit rehearsal(const core::memory_tables& original) : original_(original) { reset(); }

  /// After true, the caller must apply the command to the original.
  bool accepts(const v1::Command& command) {
    core::effects ignored;
    if (rules_.apply(command, copy_, ignored).status().code() != v1::ERROR_CODE_UNSPECIFIED) return false;
    rules_.flush(copy_);
    if (std::ranges::includes(empty_tables(original_), empty_tables(copy_))) return true;
    reset();
    return false;
  }

 private:
  void reset() {
    copy_ = original_;
    require(static_cast<bool>(rules_.load(copy_)), "cannot load the tables");
  }

  const core::memory_tables& original_;
  core::memory_tables copy_;
  core::machine rules_;
};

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

/// A node that opens the data must not purge or retry any task, so that a test can look for each.
void keep_history(recording& made) {
  v1::Command command;
  *command.mutable_set_limits() = core::set_limits({});
  made.apply(command);
  const auto changes = core::list_bulk_changes(made.history.tables(), {});
  for (const v1::BulkChange& change : changes->changes()) {
    command.mutable_stop_bulk_change()->set_id(change.id());
    if (change.action() == v1::BulkChange::ACTION_PURGE || change.action() == v1::BulkChange::ACTION_RETRY)
      made.apply(command);
  }
  core::limit_table settings;
  settings.load(made.history.tables());
  settings.for_each_queue([&](const v1::Queue& queue) {
    *command.mutable_set_queue()->mutable_queue() = queue;
    command.mutable_set_queue()->mutable_queue()->clear_retention_ms();
    if (queue.retention_ms() != 0) made.apply(command);
  });
}

/// Fires the timers that are due. Otherwise a plan's unfinished retry would erase items and results later.
void finish_sweeps(recording& made) {
  const auto has_due_timer = [&] {
    bool is_due = false;
    made.history.tables().scan(table::timer, "", [&](std::string_view timer, std::string_view) {
      is_due = static_cast<std::int64_t>(core::read_u64(timer, 0)) <= made.history.now_unix_ms();
      return false;
    });
    return is_due;
  };
  v1::Command tick;
  tick.mutable_tick()->set_limit(100);
  for (std::size_t i = 0; i < last_tries_max && has_due_timer(); ++i) made.apply(tick);
  require(!has_due_timer(), "the due timers do not come to an end");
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

/// Prefers a kind of command that has not succeeded yet, because chance alone rarely brings them all into one log.
v1::Command draw_missing_command(recording& made) {
  v1::Command command = made.history.generate();
  for (std::size_t i = 1; i < draws_max && made.history.succeeded().contains(command.body_case()); ++i)
    command = made.history.generate();
  return command;
}

/// False if this history does not have every kind of command. It ends with as many kinds of record as it can.
bool generate(recording& made, std::uint32_t level) {
  v1::Command limits;
  *limits.mutable_set_limits() = core::set_limits({});
  made.apply(test::raise_command(level));
  made.apply(limits);
  while (made.log.size() < entries_min || !test::missing_commands(level, made.history.succeeded()).empty()) {
    if (made.log.size() == entries_min + further_entries_max) return false;
    made.apply(made.log.size() < entries_min ? made.history.generate() : draw_missing_command(made));
  }
  rehearsal trial{made.history.tables()};
  for (std::size_t i = 0; i < last_tries_max && !empty_tables(made.history.tables()).empty(); ++i) {
    v1::Command command = made.history.generate();
    if (command.time_unix_ms() == 0) command.set_time_unix_ms(made.history.now_unix_ms());
    if (trial.accepts(command)) made.apply(command);
  }
  pause_webhooks(made);
  keep_history(made);
  finish_sweeps(made);
  return fail_spare_timer(made);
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
            << std::dec << '\n'
            << std::flush;
  for (std::uint64_t seed = 1; seed <= seeds_max; ++seed) {
    recording made{{grammar, seed}};
    if (!generate(made, level)) {
      for (const std::string& name : test::missing_commands(level, made.history.succeeded()))
        std::cerr << "level " << level << ": seed " << seed << " lacks " << name << '\n';
      continue;
    }
    std::cout << "level " << level << ": " << made.log.size() << " entries from seed " << seed << '\n';
    for (const std::string& name : empty_tables(made.history.tables()))
      std::cout << "level " << level << ": no row in " << name << "; tests/releases/workload should fill it\n";
    std::cout << std::flush;
    write_log(made.log, output / "member");
    const auto store = open_store(output / "data");
    write_state(made.history.tables(), *store);
    std::_Exit(0);  // like a killed node, without a last checkpoint
  }
  throw std::runtime_error{"no history has every kind of command: extend the grammar"};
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
