#include "actors/entries/entry_maker.hpp"

#include <algorithm>
#include <iterator>
#include <numeric>
#include <span>
#include <utility>

#include <google/protobuf/io/coded_stream.h>
#include <google/protobuf/wire_format_lite.h>

#include "actors/context/firing_weight.hpp"
#include "actors/context/storage_watch.hpp"
#include "actors/entries/level_check.hpp"
#include "actors/entries/repeated_calls.hpp"
#include "actors/entries/slot_accounts.hpp"
#include "config/logging.hpp"
#include "core/machine/commands.hpp"
#include "core/machine/entry_budget.hpp"
#include "core/machine/limit_rules.hpp"
#include "core/queries/awaited_signal.hpp"
#include "core/state/assignment_size.hpp"
#include "core/state/rules_level.hpp"
#include "core/tables/keys.hpp"
#include "hive/v1/replication.pb.h"

#include <spdlog/spdlog.h>

namespace hive {
namespace {

/// So much fits into the reserve of any store, which need not be asked.
constexpr std::uint64_t unasked_growth_bytes_max = 256ULL << 10;
/// An entry takes no further request once its requests have written this much more than they brought, and no further
/// offer once its offers have written this much.
constexpr std::uint64_t copied_bytes_max = 4ULL << 20;

/// A field of a CommandBatch, which is never built: that would copy every command.
void append_field(std::string& payload, int field, const google::protobuf::MessageLite& value) {
  using google::protobuf::internal::WireFormatLite;
  using google::protobuf::io::CodedOutputStream;
  const std::uint32_t tag = WireFormatLite::MakeTag(field, WireFormatLite::WIRETYPE_LENGTH_DELIMITED);
  const auto size = static_cast<std::uint32_t>(value.ByteSizeLong());
  const std::size_t begin = payload.size();
  payload.resize(begin + CodedOutputStream::VarintSize32(tag) + CodedOutputStream::VarintSize32(size) + size);
  auto* out = CodedOutputStream::WriteTagToArray(tag, reinterpret_cast<std::uint8_t*>(payload.data()) + begin);
  value.SerializeWithCachedSizesToArray(CodedOutputStream::WriteVarint32ToArray(size, out));
}

v1::Outcome refuse(const error& why) {
  v1::Outcome outcome;
  *outcome.mutable_status() = to_status(why);
  return outcome;
}

/// The rules refuse with resource_exhausted only at a fixed maximum, such as that of workers, which a retry does not
/// get past. Clients tell such a refusal from overload by its field (is_refused_for_now).
void name_quota(v1::Outcome& outcome) {
  if (outcome.status().code() == v1::ERROR_CODE_RESOURCE_EXHAUSTED && outcome.status().field().empty())
    outcome.mutable_status()->set_field("quota");
}

/// Whether the report starts a child plan that the rules copy from stored definitions.
bool calls_definition(const v1::Command& command) {
  return !command.report().record().call().definition().empty() ||
         links_definitions(command.child_plan().begin().documents());
}

v1::Command command_of(const credit_book::offer& offer) {
  v1::Command command;
  v1::OfferSlots& body = *command.mutable_offer_slots();
  body.set_worker_id(offer.worker.value);
  body.set_session(offer.session.value);
  body.set_slots(offer.slots);
  return command;
}

}  // namespace

/// The entry that is being made.
struct entry_maker::draft {
  core::table_transaction& tables;
  entry_result& result;
  std::int64_t now_unix_ms = 0;
  v1::Verdict verdict = {};
  core::entry_budget budget = {};
  std::uint64_t assignment_bytes = 0;
  std::uint64_t answer_bytes = 0;               // of the calls that it remembers
  std::uint64_t written_bytes = 0;              // as the budgets of its commands count them
  std::uint64_t offer_bytes = 0;                // the offers' part of written_bytes
  std::uint64_t brought_bytes = 0;              // the size of the requests that it has taken
  std::set<std::uint64_t> deferred_tasks = {};  // whose workers must send their reports again
  std::size_t requests = 0;                     // how many of the batch it has taken
  bool refuses_work = false;
  std::optional<std::uint64_t> spare_bytes = {};  // before new work is refused; measured only for a large entry
};

entry_maker::entry_maker(service_context_ptr context, entry_machine& machine, commitment when)
    : context_(std::move(context)),
      machine_(machine),
      commitment_(when),
      book_([&machine](worker_id worker) { return machine.rules().capacity_of(worker); }) {}

entry_maker::~entry_maker() { context_->sessions->clear(); }

// ---- making an entry

bool entry_maker::has_room() const {
  std::uint64_t bytes = 0;
  std::uint64_t growth_bytes = 0;
  for (const entry& one : flight_) {
    bytes += one.bytes;
    growth_bytes += one.rows->growth_bytes();
  }
  if (flight_.size() >= flight_entries_max || bytes >= flight_bytes_max) return false;
  if (growth_bytes < unasked_growth_bytes_max) return true;
  const persistence::storage_figures storage = context_->store->figures();
  return storage.used_bytes + growth_bytes <= storage.limit_bytes;
}

bool entry_maker::uses_up_space(draft& made) const {
  const std::uint64_t unreported_bytes = std::reduce(recent_bytes_.begin(), recent_bytes_.end(), made.written_bytes);
  if (unreported_bytes >= std::max(peers_spare_bytes_, unasked_growth_bytes_max)) return true;
  if (made.written_bytes < unasked_growth_bytes_max) return false;
  if (!made.spare_bytes) {
    const persistence::storage_figures storage = context_->store->figures();
    std::uint64_t used_bytes = storage.used_bytes;
    for (std::size_t i = 0; i + 1 < flight_.size(); ++i) used_bytes += flight_[i].rows->growth_bytes();
    made.spare_bytes = storage.limit_bytes - std::min(used_bytes, storage.limit_bytes);
  }
  return made.written_bytes >= *made.spare_bytes;
}

bool entry_maker::has_written_enough(draft& made) const {
  return made.written_bytes >= made.brought_bytes + copied_bytes_max || uses_up_space(made);
}

/// One request can have a thousand calls. The later reports of such a task wait too, to keep their order.
bool entry_maker::defers_report(draft& made, const v1::Command& command) const {
  if (!command.has_report()) return false;
  if (calls_definition(command) && (made.refuses_work || has_written_enough(made)))
    made.deferred_tasks.insert(command.report().task_id());
  return made.deferred_tasks.contains(command.report().task_id());
}

bool entry_maker::make(std::vector<pending_write>& batch, const std::optional<error>& refusal,
                       std::uint32_t known_rules, core::table_transaction& tables) {
  entry& made = flight_.emplace_back();
  made.result.writes = std::exchange(batch, {});  // first: whatever is thrown from here on, they get an answer
  const std::int64_t now_unix_ms = log_now_unix_ms(*context_);
  auto own = own_commands(known_rules);
  has_more_ = false;
  if (made.result.writes.empty() && own.empty() && !has_more_directed_ && plan_offers(1).empty()) {
    flight_.pop_back();
    return false;
  }
  if (commitment_ == commitment::by_majority) {
    made.number = machine_.take_number();
    payload_ = core::key{}.u64(context_->incarnation).u64(made.number).view();
    const core::table_reader* below = &tables;
    for (entry& one : flight_) {
      if (!one.rows) one.rows = std::make_unique<persistence::overlay>(*below);
      one.rows->lay_over(*below);
      below = one.rows.get();
    }
  }
  draft work{made.rows ? *made.rows : tables, made.result, now_unix_ms};
  work.refuses_work = refusal.has_value();
  book_.begin();
  for (auto& command : own) {
    // They would be made again and again.
    if (!is_ok(execute(work, command).status())) were_own_refused_ = true;
  }
  execute_requests(work, refusal);
  execute_offers(work);
  machine_.finish(work.tables, made.result);
  for (const worker_id worker : book_.touched()) {
    if (auto figures = book_.find(worker)) made.result.slots.emplace_back(worker, std::move(*figures));
  }
  if (commitment_ == commitment::by_majority)
    append_field(payload_, v1::CommandBatch::kVerdictFieldNumber, work.verdict);
  made.bytes = payload_.size();
  recent_bytes_.at(made.number % recent_bytes_.size()) = work.written_bytes;
  auto& writes = made.result.writes;
  const auto rest = writes.begin() + static_cast<std::ptrdiff_t>(work.requests);
  batch.assign(std::make_move_iterator(rest), std::make_move_iterator(writes.end()));
  writes.erase(rest, writes.end());
  return true;
}

/// First, so that nothing is purged that the gap keeps, or applied with limits that another node does not have.
std::vector<v1::Command> entry_maker::own_commands(std::uint32_t known_rules) const {
  std::vector<v1::Command> own;
  if (were_own_refused_) return own;
  const core::machine& rules = machine_.rules();
  if (const std::int64_t gap_ms = unnoted_gap_ms(); gap_ms > 0)
    own.emplace_back().mutable_note_gap()->set_gap_ms(gap_ms);
  if (const std::uint32_t level = std::max(known_rules, core::rules_level_min); level > rules.rules_level())
    own.emplace_back().mutable_raise_rules()->set_level(level);
  const core::core_limits& limits = context_->limits;
  if (!rules.are_limits_stored() || rules.limits() != limits)
    *own.emplace_back().mutable_set_limits() = core::set_limits(limits);
  return own;
}

/// The log's time learns of a gap that was noted when its entry is published.
std::int64_t entry_maker::unnoted_gap_ms() const {
  std::int64_t gap_ms = context_->time->gap_ms();
  for (const entry_result& one : machine_.applied()) gap_ms -= one.gap_ms;
  for (const entry& one : flight_) gap_ms -= one.result.gap_ms;
  return gap_ms;
}

v1::Outcome entry_maker::execute(draft& made, v1::Command& command, bool has_session) {
  command.set_time_unix_ms(made.now_unix_ms);
  seeds_.stamp(command);
  const auto place = static_cast<std::uint32_t>(made.result.commands);
  const auto& freed = made.result.effects.freed_slots;
  const std::size_t freed_before = freed.size();
  made.budget.assign(command);
  command.set_is_space_short(made.refuses_work || uses_up_space(made));
  v1::Outcome outcome = machine_.execute(command, made.tables, made.result);
  made.budget.count(machine_.rules());
  const std::uint64_t written_bytes = machine_.rules().rows_written() * core::undo_log::bytes_per_row;
  made.written_bytes += written_bytes;
  if (command.has_offer_slots()) made.offer_bytes += written_bytes;
  account_slots(book_, command, outcome, std::span{freed}.subspan(freed_before), has_session);
  for (const worker_id worker : machine_.rules().changed_workers()) book_.update(worker);
  if (const auto& timer = machine_.rules().failed_at()) {
    auto& failed = *made.verdict.add_failed_rules();
    failed.set_command(place);
    failed.set_timer(*timer);
    failed.set_task_id(machine_.rules().failed_task().value);
  }
  if (commitment_ == commitment::by_majority) append_field(payload_, v1::CommandBatch::kCommandsFieldNumber, command);
  return outcome;
}

/// What is refused here stays out of the entry.
void entry_maker::execute_requests(draft& made, const std::optional<error>& refusal) {
  const std::uint32_t level = machine_.rules().rules_level();
  std::size_t commands = 0;
  for (const pending_write& write : made.result.writes) commands += write.request->commands.size();
  // A task's create and its report have four events, and its lease has one.
  made.result.effects.events.reserve(3 * commands);
  made.result.effects.assignments.reserve(commands);
  for (pending_write& write : made.result.writes) {
    if (made.requests > 0 && has_written_enough(made)) return;
    ++made.requests;
    made.brought_bytes += write.bytes;
    ledger_request& request = *write.request;
    satisfied_.clear();
    if (const auto& wish = request.prefetch) book_.set_prefetch(wish->worker, wish->session, wish->tasks);
    if (const auto& told = request.health) book_.set_health(told->worker, told->session, told->health);
    write.outcomes.clear();
    write.outcomes.reserve(request.commands.size());
    write.refusal.reset();
    if (answer_from_memory(made.tables, write)) continue;
    const auto lacks_room = [&](const v1::Command& command) {
      return refusal && core::needs_room(command) && !core::ends_signal_wait(made.tables, command, made.now_unix_ms);
    };
    // A lack of room is no final answer: the same call may succeed in a moment.
    const bool is_remembered = request.call && !lacks_room(request.commands.front());
    for (v1::Command& command : request.commands) {
      if (const auto too_new = check_against_level(command, level)) {
        write.outcomes.push_back(refuse(*too_new));
      } else if (lacks_room(command)) {
        if (context_->probe != nullptr) context_->probe->work_refused_for_room();
        write.outcomes.push_back(refuse(*refusal));
      } else if (defers_report(made, command)) {
        write.outcomes.push_back(
            refuse({errc::resource_exhausted, "there is no room for this child plan now; send the report again", {}}));
      } else {
        name_quota(write.outcomes.emplace_back(execute(made, command, request.session_actor != nullptr)));
        if (auto reclaim = reclaim_if_abandoned(made.tables, command)) execute(made, *reclaim);
      }
    }
    if (!is_remembered) continue;
    if (auto remember = remember_answer(write, made.answer_bytes)) execute(made, *remember);
  }
}

/// One turn of each worker that has credit, and something to take.
std::vector<credit_book::offer> entry_maker::plan_offers(std::uint64_t tasks_max) const {
  const core::machine& rules = machine_.rules();
  return book_.plan(std::min(rules.startable() - rules.placement().startable_requests(), tasks_max),
                    [&](worker_id worker) { return !satisfied_.contains(worker) && rules.has_ready_for(worker); });
}

v1::Outcome entry_maker::execute_offer(draft& made, v1::Command& command) {
  const worker_id worker{command.offer_slots().worker_id()};
  const auto& assignments = made.result.effects.assignments;
  const std::size_t before = assignments.size();
  v1::Outcome outcome = execute(made, command);
  book_.note_served(worker);
  for (const auto& one : std::span{assignments}.subspan(before)) {
    const std::uint64_t size = core::size_of(one);
    book_.add_unstarted(worker, {{one.message.task_id()}, {one.message.attempt()}}, size);
    made.assignment_bytes += size;
  }
  return outcome;
}

bool entry_maker::takes_offer(const draft& made) const {
  return made.offer_bytes < copied_bytes_max &&
         made.assignment_bytes < std::min(context_->config.ledger.batch_bytes_max, core::entry_assignment_bytes_max);
}

bool entry_maker::execute_directed_offers(draft& made) {
  const core::placement_view view = machine_.rules().placement();
  if (!directed_.begin(view)) return true;
  const auto& limits = context_->config.ledger;
  std::uint64_t work = 0;
  while (auto offer = directed_.next(view)) {
    if (work >= limits.batch_commands_max || !takes_offer(made)) return false;
    const worker_id worker{offer->worker_id()};
    v1::Command command;
    *command.mutable_offer_slots() = *std::move(offer);
    const v1::Outcome outcome = execute_offer(made, command);
    work += outcome.is_unfinished() ? context_->limits.sweep_steps_max : std::max(1U, outcome.count());
    directed_.note_result(worker, is_ok(outcome.status()) && machine_.rules().rows_written() != 0);
  }
  return true;
}

void entry_maker::execute_offers(draft& made) {
  has_more_ = has_more_directed_ = !execute_directed_offers(made);
  const auto& limits = context_->config.ledger;
  const auto& assignments = made.result.effects.assignments;
  // Slots that are offered count, not leases: an offer may spend them on steps that it sets aside.
  for (std::uint64_t slots_left = limits.batch_commands_max; slots_left > 0;) {
    auto offers = plan_offers(std::min(slots_left, window_.slots()));
    if (offers.empty()) return;
    const auto first =
        std::lower_bound(offers.begin(), offers.end(), credit_book::offer{std::exchange(left_out_, {}), {}});
    std::rotate(offers.begin(), first, offers.end());
    const std::size_t leased_before = assignments.size();
    bool has_run_out = false;
    for (const auto& offer : offers) {
      if (!machine_.rules().has_ready_for(offer.worker)) {
        has_run_out = true;
        continue;
      }
      if (!takes_offer(made)) {
        left_out_ = offer.worker;
        has_more_ = true;
        return;
      }
      const std::size_t before = assignments.size();
      const std::uint64_t ready = machine_.rules().startable();
      v1::Command command = command_of(offer);
      // The directed offers have given the worker all requests that it has room for.
      if (machine_.rules().placement().startable_requests() != 0)
        command.mutable_offer_slots()->set_skips_requests(true);
      const std::uint64_t bytes_before = made.assignment_bytes;
      const bool is_unfinished = execute_offer(made, command).is_unfinished();
      const std::uint64_t bytes = made.assignment_bytes - bytes_before;
      slots_left -= offer.slots;
      // Not if it has set steps aside, behind which others may stand.
      const std::size_t count = assignments.size() - before;
      if (count < offer.slots && !is_unfinished && bytes < core::offer_bytes_max &&
          ready - machine_.rules().startable() <= count)
        satisfied_.insert(offer.worker);
    }
    window_.note_round(assignments.size() - leased_before, has_run_out);
  }
  has_more_ = has_more_directed_ || !plan_offers(1).empty();
}

// ---- what becomes of it

bool entry_maker::is_oldest(std::string_view payload) const {
  return !flight_.empty() && payload.size() >= core::entry_head_bytes &&
         core::read_u64(payload, 0) == context_->incarnation && core::read_u64(payload, 8) == flight_.front().number;
}

void entry_maker::commit_oldest(core::table_transaction& tables) {
  entry& oldest = flight_.front();
  if (oldest.rows) oldest.rows->write_to(tables);
  machine_.add(std::move(oldest.result));
  flight_.pop_front();
}

void entry_maker::settle() {
  book_.begin();
  had_more_ = has_more_;
}

std::vector<pending_write> entry_maker::roll_back() {
  has_more_ = had_more_;
  satisfied_.clear();
  book_.rollback();
  std::vector<pending_write> writes;
  for (entry& one : std::exchange(flight_, {}))
    std::move(one.result.writes.begin(), one.result.writes.end(), std::back_inserter(writes));
  return writes;
}

void entry_maker::reload() {
  book_.update_all();
  has_more_directed_ = !machine_.rules().placement().is_idle();
  were_own_refused_ = false;
}

void entry_maker::suspend(worker_id worker, session_number session) {
  if (book_.is_current(worker, session)) book_.close(worker);
  book_.begin();  // or a cycle that fails before it makes an entry would bring it back
}

}  // namespace hive
