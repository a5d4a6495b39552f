#include "migration/log_tail.hpp"

#include <algorithm>
#include <string>
#include <vector>

#include "base/random.hpp"
#include "base/wall_clock.hpp"
#include "core/machine/logged_entry.hpp"
#include "core/machine/restored_sequences.hpp"
#include "core/records/conversion_notice.hpp"
#include "core/records/record_reader.hpp"
#include "core/state/rules_level.hpp"
#include "core/tables/scans.hpp"
#include "migration/old_plans.hpp"
#include "replication/log/table_log_store.hpp"

namespace hive::migration {
namespace {

using core::table;

constexpr std::size_t refusals_bytes_max = 2'000;

/// The position of apply_tail().
struct tail_progress {
  replication::log_index next_index = 0;
  std::uint64_t first_task = 0;  // the sequence of the first id that the tail draws
  std::uint64_t commands = 0;
  std::string refusals = {};

  static tail_progress read(std::string_view at) {
    return {core::read_u64(at, 0), core::read_u64(at, 8), core::read_u64(at, 16), std::string{at.substr(24)}};
  }
  [[nodiscard]] std::string write() const {
    return std::string{core::key{}.u64(next_index).u64(first_task).u64(commands).view()} + refusals;
  }
};

std::uint64_t next_task_of(const core::table_reader& tables) {
  return std::max<std::uint64_t>(meta_number(tables, "next_task"), 1);
}

/// Nothing for an entry that changes the members.
v1::CommandBatch read_commands(const replication::table_log_store& log, replication::log_index index) {
  const replication::entry_ptr entry = log.read(index);
  if (entry == nullptr)
    throw core::table_error{errc::data_loss, "entry " + std::to_string(index) + " of the log is missing"};
  return entry->type == replication::entry_type::command ? core::read_logged_entry(index, entry->payload)
                                                         : v1::CommandBatch{};
}

/// Moves `level` past the commands. A new folder has level 0, and the log of a new cluster begins with a raise.
bool has_old_command(std::uint64_t& level, const v1::CommandBatch& batch) {
  return std::ranges::any_of(batch.commands(), [&level](const v1::Command& command) {
    if (command.has_raise_rules()) level = std::max<std::uint64_t>(level, command.raise_rules().level());
    if (level == 0) return !command.has_set_limits() && !command.has_note_gap();
    return level < core::rules_level_min || (level < converted_level && brings_old_plan(command));
  });
}

void note_refusal(const v1::Command& command, const v1::Outcome& outcome, tail_progress& tail) {
  if (is_ok(outcome.status()) || command.has_offer_slots() || tail.refusals.size() >= refusals_bytes_max) return;
  const auto* kind = v1::Command::descriptor()->FindFieldByNumber(command.body_case());
  tail.refusals += (tail.refusals.empty() ? "" : "; ") + (kind == nullptr ? "unknown" : kind->name()) + ": " +
                   std::string{core::cut_text(outcome.status().message(), refusals_bytes_max)};
}

/// A command whose rule throws changes nothing, whether it did so on the old leader or does so now.
void apply_commands(workspace& work, const v1::CommandBatch& batch, tail_progress& tail) {
  const auto& failed_rules = batch.verdict().failed_rules();
  for (int place = 0; place < batch.commands_size(); ++place) {
    const v1::Command& command = batch.commands(place);
    const auto is_this = [place](const auto& failed) { return std::cmp_equal(failed.command(), place); };
    if (command.has_raise_rules() || std::ranges::any_of(failed_rules, is_this)) continue;
    core::effects unused;
    note_refusal(command, work.rules().apply(command, work.tables(), unused), tail);
    ++tail.commands;
  }
}

/// A worker may hold such an id for another task, and its report must not count for this one.
void return_leases(workspace& work, task_id first) {
  std::vector<v1::Command> returns;
  // Plans and tasks that were started by hand are listed under worker 0.
  work.tables().scan(table::lease, core::key{}.u64(1), [&](std::string_view lease, std::string_view) {
    const task_id id{core::read_u64(lease, 8)};
    if (const auto status = id >= first ? core::views::read_status(work.tables(), id.value) : std::nullopt)
      returns.push_back(core::return_of_lease({core::read_u64(lease, 0)}, id, *status, "the cluster was upgraded"));
    return true;
  });
  // A return may be refused, because the end of one task can end another.
  for (v1::Command& command : returns) work.apply(std::move(command));
}

std::string describe_tail(const tail_progress& tail, task_id first, std::uint64_t ids) {
  std::string text = "The upgrade has applied the last " + std::to_string(tail.commands) +
                     " commands of the earlier release under today's rules. Tasks that those leased may run again.";
  if (ids != 0)
    text += " They created " + to_string(first) + " to " + to_string(task_id{first.value + ids - 1}) +
            ", which their clients may know under other ids of that range.";
  if (!tail.refusals.empty())
    text += " The earlier release may have accepted these refused ones: " + tail.refusals + ".";
  return text;
}

void fence(workspace& work, const tail_progress& tail) {
  work.flush();
  const task_id first{make_id(1, tail.first_task)};
  const std::string notice = describe_tail(tail, first, next_task_of(work.tables()) - tail.first_task);
  return_leases(work, first);
  work.flush();
  const std::int64_t now_unix_ms = wall_clock_ms();
  core::skip_used_sequences(work.tables(), now_unix_ms);
  core::put_conversion_notice(work.tables(), {now_unix_ms, notice});
}

}  // namespace

bool has_log(core::table_transaction& tables) {
  const replication::stored_state found = replication::table_log_store{tables}.load();
  return found.snapshot.index != 0 || found.last != 0;
}

bool is_old_entry(std::uint64_t level, std::uint64_t index, std::string_view payload) {
  return level < converted_level && has_old_command(level, core::read_logged_entry(index, payload));
}

bool has_old_tail(core::table_transaction& tables) {
  const replication::table_log_store log{tables};
  const replication::stored_state found = log.load();
  std::uint64_t level = core::stored_level(tables);
  for (auto index = found.applied.index + 1; index <= found.last; ++index) {
    if (has_old_command(level, read_commands(log, index))) return true;
  }
  return false;
}

// The applied index stays, because the tail may be uncommitted, or change the members. The driver skips these commands.
position apply_tail(workspace& work) {
  const replication::table_log_store log{work.tables()};
  const replication::stored_state found = log.load();
  tail_progress tail = work.from().empty() ? tail_progress{found.applied.index + 1, next_task_of(work.tables())}
                                           : tail_progress::read(work.from());
  for (std::uint64_t bytes = 0; tail.next_index <= found.last; ++tail.next_index) {
    if (bytes >= work.settings().transaction_bytes) return tail.write();
    const v1::CommandBatch batch = read_commands(log, tail.next_index);
    apply_commands(work, batch, tail);
    bytes += batch.ByteSizeLong();
  }
  if (tail.commands != 0) fence(work, tail);
  return {};
}

position draw_origin(workspace& work) {
  if (!has_log(work.tables())) return {};
  replication::table_log_store log{work.tables()};
  replication::mark_converted(log, {.id = system_random() | 1U, .converted_through = log.load().last});
  return {};
}

}  // namespace hive::migration
