#include "tests/mixed_plans/simulation/simulated_node.hpp"

#include <algorithm>
#include <utility>

#include "core/queries/journal_queries.hpp"
#include "core/records/record_reader.hpp"
#include "core/state/rules_level.hpp"

namespace hive::test::mixed {
namespace {

constexpr std::int64_t start_unix_ms = 1'800'000'000'000;
constexpr std::uint32_t timekeeper_limit = 1'000;
constexpr std::uint64_t commands_max = 200'000;

void load_rules(core::machine& rules, const core::table_reader& tables) {
  if (const auto loaded = rules.load(tables); !loaded)
    throw check_failure{"the tables cannot be loaded: " + loaded.failure().message};
}

}  // namespace

simulated_node::simulated_node(dice& random, transcript& log, const core::core_limits& limits)
    : random_(random), log_(log), now_(start_unix_ms), leader_(limits), follower_(limits) {
  load_rules(leader_, tables_);
  load_rules(follower_, follower_tables_);
  v1::Command raise;
  raise.mutable_raise_rules()->set_level(core::rules_level_max);
  require(std::move(raise), {});
}

void simulated_node::note(const std::string& line) {
  log_.lines.push_back(std::to_string(now_ - start_unix_ms) + " ms: " + line);
}

v1::Outcome simulated_node::apply_on_both(const v1::Command& command, core::effects& out) {
  v1::Outcome outcome = leader_.apply(command, tables_, out);
  leader_.flush(tables_);
  core::effects ignored;
  if (leader_.failed_at()) throw check_failure{"a rule threw: " + outcome.status().message()};
  if (follower_.apply(command, follower_tables_, ignored).status().code() != outcome.status().code())
    throw check_failure{"the follower's outcome differs from the leader's"};
  if (follower_.digest() != leader_.digest()) throw check_failure{"the follower wrote other rows than the leader"};
  return outcome;
}

v1::Outcome simulated_node::apply(v1::Command command, const std::string& action) {
  if (++commands_ > commands_max) throw check_failure{"the history does not come to an end"};
  command.set_time_unix_ms(now_);
  command.set_has_small_budget(!command.has_tick() && random_.wants("small budget", 6));
  command.set_is_space_short(is_space_short_);
  const std::size_t lines = log_.lines.size();
  note(action);
  core::effects out;
  v1::Outcome outcome = apply_on_both(command, out);
  std::string& line = log_.lines.back();
  if (!is_ok(outcome.status())) line += " -> refused: " + excerpt(outcome.status().message());
  for (const core::assignment& made : out.assignments)
    line += concat({" -> ", id_text(made.message.task_id()), " (", made.message.step_name(), ")"});
  if (action.empty() || (command.has_offer_slots() && leader_.rows_written() == 0)) log_.lines.resize(lines);
  if (!out.events.empty()) last_event_unix_ms_ = now_;
  for (const auto& observer : observers) observer(out);
  return outcome;
}

v1::Outcome simulated_node::require(v1::Command command, const std::string& action) {
  v1::Outcome outcome = apply(std::move(command), action);
  if (!is_ok(outcome.status())) {
    throw check_failure{
        concat({"a valid command was refused: ", outcome.status().field(), ": ", outcome.status().message()})};
  }
  return outcome;
}

void simulated_node::set_space_short(bool is_short) {
  note(is_short ? "disk space is short" : "there is enough disk space");
  // Ticks have become rare if work has waited for long, and it must go on at once.
  if (std::exchange(is_space_short_, is_short)) last_event_unix_ms_ = now_;
}

void simulated_node::restart() {
  note("restart the leader");
  load_rules(leader_, tables_);
}

void simulated_node::compare_members() {
  follower_.flush(follower_tables_);
  const auto rows_of = [](const core::table_reader& tables, core::table where) {
    std::vector<std::pair<std::string, std::string>> rows;
    tables.scan(where, {}, [&](std::string_view at, std::string_view value) {
      rows.emplace_back(at, value);
      return true;
    });
    return rows;
  };
  for (std::size_t index = 0; index < core::table_count; ++index) {
    const auto where = static_cast<core::table>(index);
    // Each member packs its events into rows when it commits.
    if (where != core::table::event && rows_of(tables_, where) != rows_of(follower_tables_, where))
      throw check_failure{concat({"the members differ in the table ", core::table_names.at(index)})};
  }
}

void simulated_node::tick(std::uint32_t limit) {
  if (const std::int64_t due = next_due(); due < 0 || due > now_) return;
  v1::Command command;
  command.mutable_tick()->set_limit(limit);
  apply(std::move(command), limit == timekeeper_limit ? "tick" : "tick, at most " + std::to_string(limit));
  after_tick();
}

void simulated_node::pass(std::int64_t duration_ms) {
  const std::int64_t end = now_ + duration_ms;
  while (now_ < end) step(end);
}

void simulated_node::step(std::int64_t end_unix_ms) {
  const std::int64_t due = next_due();
  if (due < 0 || due > now_) {
    // Some timers poll, every few milliseconds and for days. So ticks become rarer while nothing happens.
    const std::int64_t slack_ms = idle_ms() > 1'000 ? idle_ms() / 4 : 0;
    now_ = due < 0 ? end_unix_ms : std::min(std::max(due, now_ + slack_ms), end_unix_ms);
    if (now_ == end_unix_ms) return;
  }
  tick(timekeeper_limit);
  ++now_;
}

std::vector<simulated_node::task_row> simulated_node::tasks() const {
  std::vector<task_row> rows;
  tables_.scan(core::table::task_status, {}, [&](std::string_view at, std::string_view value) {
    task_row row{core::read_u64(at, 0), *core::views::parse_record<v1::TaskStatus>(core::table::task_status, value)};
    if (core::views::is_visible_task(tables_, row.id, row.status)) rows.push_back(std::move(row));
    return true;
  });
  return rows;
}

v1::JournalPage simulated_node::journal(std::uint64_t task) const {
  v1::JournalPage whole;
  v1::GetJournalRequest request;
  request.set_task_id(task);
  while (const auto page = core::get_journal(tables_, request, now_)) {
    whole.MergeFrom(page->journal());
    if (page->journal().next_page_token().empty()) break;
    request.set_page_token(page->journal().next_page_token());
  }
  return whole;
}

}  // namespace hive::test::mixed
