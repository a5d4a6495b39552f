#include "actors/writer/entry_machine.hpp"

#include <algorithm>
#include <filesystem>
#include <fstream>
#include <iterator>
#include <span>

#include <google/protobuf/io/coded_stream.h>
#include <google/protobuf/io/zero_copy_stream_impl_lite.h>
#include <google/protobuf/wire_format_lite.h>

#include "actors/writer/slot_accounts.hpp"
#include "config/logging.hpp"
#include "core/machine/commands.hpp"
#include "core/machine/limit_rules.hpp"
#include "core/machine/rules_level.hpp"
#include "core/tables/keys.hpp"
#include "core/workers/assignment_size.hpp"
#include "hive/v1/replication.pb.h"

#include <spdlog/spdlog.h>

namespace hive {
namespace {

/// Who made it (a start of a node) and its number there stand before the commands.
constexpr std::size_t head_bytes = 16;

void write_command(google::protobuf::io::CodedOutputStream& out, const v1::Command& command) {
  using google::protobuf::internal::WireFormatLite;
  WireFormatLite::WriteTag(v1::CommandBatch::kCommandsFieldNumber, WireFormatLite::WIRETYPE_LENGTH_DELIMITED, &out);
  out.WriteVarint32(static_cast<std::uint32_t>(command.ByteSizeLong()));
  command.SerializeWithCachedSizes(&out);
}

std::uint64_t count_creates(const std::vector<pending_write>& batch) {
  std::uint64_t count = 0;
  for (const auto& write : batch) {
    for (const auto& command : write.request->commands) count += command.has_create_task() ? 1 : 0;
  }
  return count;
}

/// A bug of this program, which cost its caller an answer and nobody else anything.
void note_broken_rule(const service_context& context, const v1::Command& command, const v1::Outcome& outcome) {
  const auto* kind = v1::Command::descriptor()->FindFieldByNumber(static_cast<int>(command.body_case()));
  config::logger("ledger")->error("a command was refused, please report it command={} time_unix_ms={} by=\"{}\": {}",
                                  kind == nullptr ? "none" : kind->name(), command.time_unix_ms(), command.by(),
                                  outcome.status().message());
  if (context.probe != nullptr) context.probe->rule_broken();
  // For the report. Not in the log, which more people read than may see payloads.
  const auto path = std::filesystem::path(context.config.node.data_dir) / "refused-command.txt";
  std::ofstream kept(path);
  std::error_code failure;
  std::filesystem::permissions(path, std::filesystem::perms::owner_read | std::filesystem::perms::owner_write, failure);
  if (!failure) kept << command.DebugString();
}

v1::Outcome refuse_work(const service_context& context, const error& why) {
  if (context.probe != nullptr) context.probe->work_refused_for_room();
  v1::Outcome outcome;
  *outcome.mutable_status() = to_status(why);
  return outcome;
}

v1::Outcome refuse_new_rules() {
  v1::Outcome outcome;
  *outcome.mutable_status() =
      to_status({errc::failed_precondition,
                 "a node of this cluster is too old for this: it can be used when all nodes have been upgraded",
                 {}});
  return outcome;
}

void append(std::vector<pending_write>& to, std::vector<pending_write>&& from) {
  std::move(from.begin(), from.end(), std::back_inserter(to));
}

}  // namespace

entry_machine::entry_machine(service_context_ptr context) : context_(std::move(context)), machine_(context_->limits) {}

result<void> entry_machine::load() try {
  is_loaded_ = false;
  const auto snapshot = context_->store->read();
  if (auto loaded = machine_.load(*snapshot); !loaded) return loaded;
  book_.update_all();
  next_due_unix_ms_ = machine_.next_due_unix_ms(*snapshot);
  next_schedule_unix_ms_ = machine_.next_schedule_unix_ms(*snapshot);
  tell_state(machine_.applied_unix_ms());
  told_rules_ = machine_.rules_level();
  were_own_refused_ = false;
  is_loaded_ = true;
  return {};
} catch (const core::table_error& problem) {
  return error{problem.code(), problem.what(), {}};
}

// ---- the cycle

void entry_machine::begin(core::table_transaction& tables) {
  tables_ = &tables;
  effects_.clear();
  finished_.clear();
  applied_commands_ = 0;
  noted_gap_ms_ = 0;
  leased_ = 0;
  assigned_bytes_ = 0;
  had_more_ = std::exchange(has_more_, false);
  book_.begin();
}

void entry_machine::flush() {
  if (applied_commands_ == 0) return;
  machine_.flush(*tables_);
  next_due_unix_ms_ = machine_.next_due_unix_ms(*tables_);
  next_schedule_unix_ms_ = machine_.next_schedule_unix_ms(*tables_);
}

std::vector<pending_write> entry_machine::roll_back() {
  is_loaded_ = false;  // what the machine cached may be ahead of the tables
  has_more_ = had_more_;
  effects_.clear();
  satisfied_.clear();
  book_.rollback();
  auto writes = take_finished();
  append(writes, drop_entry());
  return writes;
}

void entry_machine::settle() {
  context_->time->gap_noted(std::exchange(noted_gap_ms_, 0));
  if (std::exchange(told_rules_, machine_.rules_level()) != machine_.rules_level())
    config::logger("ledger")->info("the rules have level {} from here on", machine_.rules_level());
  for (const auto& write : finished_) open_session(*context_->sessions, *write.request, write.outcomes);
  for (const worker_id worker : book_.touched()) {
    if (const auto figures = book_.find(worker)) context_->sessions->set_used(worker, figures->used, figures->stopping);
  }
  // A cycle that fails before it begins takes nothing of this one back.
  book_.begin();
  had_more_ = has_more_;
}

// ---- the entry

bool entry_machine::make_entry(std::vector<pending_write>&& batch, placement where,
                               const std::optional<error>& refusal) {
  writes_ = std::move(batch);  // first: whatever is thrown from here on, they get an answer
  placement_ = where;
  own_commands_.clear();
  offers_.clear();
  is_refused_.clear();
  const std::int64_t now = log_now_unix_ms(*context_);
  if (where == placement::later) {
    // One trip to a majority instead of two: what is created here can be leased behind it, and so can the steps that
    // wait for one which ends here.
    for (const auto& write : writes_) note_prefetch(write);
    const ending_leases ending = find_ending_leases(*tables_, writes_);
    plan_offers(count_creates(writes_) + ending.steps, ending.by_worker, now);
  } else {
    plan_offers(0, {}, now);
  }
  if (!were_own_refused_) add_own_commands(now);
  if (writes_.empty() && offers_.empty() && own_commands_.empty()) return false;
  number_ = ++last_number_;
  for (std::size_t w = 0; w < writes_.size(); ++w) {
    auto& commands = writes_[w].request->commands;
    writes_[w].outcomes.assign(commands.size(), {});
    for (std::size_t i = 0; i < commands.size(); ++i) {
      commands[i].set_time_unix_ms(now);
      const bool is_too_new = core::level_of(commands[i]) > std::max(machine_.rules_level(), known_rules_);
      if (is_too_new) refuse_command(w, i, refuse_new_rules());
      if (!is_too_new && refusal && core::needs_room(commands[i])) {
        refuse_command(w, i, refuse_work(*context_, *refusal));
      }
    }
  }
  return true;
}

/// It stays out of the entry.
void entry_machine::refuse_command(std::size_t write, std::size_t command, v1::Outcome&& outcome) {
  if (is_refused_.empty()) {
    for (const auto& one : writes_) is_refused_.emplace_back(one.request->commands.size(), false);
  }
  is_refused_[write][command] = true;
  writes_[write].outcomes[command] = std::move(outcome);
}

/// First, so that nothing is purged that the gap keeps, or applied with limits that another node does not have.
void entry_machine::add_own_commands(std::int64_t now_unix_ms) {
  if (const std::int64_t gap_ms = context_->time->gap_ms() - noted_gap_ms_; gap_ms > 0)
    own_commands_.emplace_back().mutable_note_gap()->set_gap_ms(gap_ms);
  if (known_rules_ > machine_.rules_level())
    own_commands_.emplace_back().mutable_raise_rules()->set_level(known_rules_);
  core::core_limits limits = context_->limits;
  limits.events_max = std::min(limits.events_max, context_->events_kept_max.load());
  if (!machine_.are_limits_stored() || machine_.limits() != limits)
    *own_commands_.emplace_back().mutable_set_limits() = core::set_limits(limits);
  for (auto& command : own_commands_) command.set_time_unix_ms(now_unix_ms);
}

void entry_machine::plan_offers(std::uint64_t tasks_expected, const credit_book::lease_counts& ending,
                                std::int64_t now_unix_ms) {
  const auto& limits = context_->config.ledger;
  const std::uint64_t ready = machine_.startable() + tasks_expected;
  if (ready == 0) return;
  // What the expected tasks need is not known here: whoever has a slot free is offered one.
  const auto is_wanted = [&](worker_id worker) {
    if (tasks_expected > 0) return true;
    return !satisfied_.contains(worker) && machine_.has_ready_for(worker);
  };
  if (leased_ >= limits.batch_commands_max || assigned_bytes_ >= limits.batch_bytes_max) {
    has_more_ = !book_.plan(1, 1, is_wanted, ending).empty();
    return;
  }
  const std::uint64_t wanted = std::min<std::uint64_t>(ready, limits.batch_commands_max - leased_);
  // At once: the next entry of the cycle goes on, if there is room for more.
  const std::uint64_t slots_max = placement_ == placement::at_once ? credit_book::turn_slots : wanted;
  auto planned = book_.plan(wanted, slots_max, is_wanted, ending);
  const auto first =
      std::lower_bound(planned.begin(), planned.end(), credit_book::offer{std::exchange(left_out_, {}), {}});
  std::rotate(planned.begin(), first, planned.end());
  for (const auto& offer : planned) {
    v1::Command& command = offers_.emplace_back();
    command.set_time_unix_ms(now_unix_ms);
    v1::OfferSlots& body = *command.mutable_offer_slots();
    body.set_worker_id(offer.worker.value);
    body.set_session(offer.session.value);
    body.set_slots(offer.slots);
  }
}

std::string entry_machine::entry_payload() const {
  std::string payload{core::key{}.u64(context_->incarnation).u64(number_).view()};
  google::protobuf::io::StringOutputStream stream(&payload);
  google::protobuf::io::CodedOutputStream out(&stream);
  for (const auto& command : own_commands_) write_command(out, command);
  for (std::size_t w = 0; w < writes_.size(); ++w) {
    const auto& commands = writes_[w].request->commands;
    for (std::size_t i = 0; i < commands.size(); ++i) {
      if (is_refused_.empty() || !is_refused_[w][i]) write_command(out, commands[i]);
    }
  }
  // Last, so that a task that becomes ready here can be leased here.
  for (const auto& offer : offers_) write_command(out, offer);
  out.Trim();
  return payload;
}

std::vector<pending_write> entry_machine::drop_entry() {
  number_ = 0;
  offers_.clear();
  return std::exchange(writes_, {});
}

// ---- applying

v1::Outcome entry_machine::apply_one(const v1::Command& command, bool has_session) {
  applied_unix_ms_ = command.time_unix_ms();
  ++applied_commands_;
  if (command.has_note_gap()) noted_gap_ms_ += command.note_gap().gap_ms();
  const std::size_t freed = effects_.freed_slots.size();
  v1::Outcome outcome = machine_.apply(command, *tables_, effects_);
  account_slots(book_, command, outcome, std::span{effects_.freed_slots}.subspan(freed), has_session);
  for (const worker_id worker : machine_.changed_workers()) book_.update(worker);
  if (outcome.status().code() == v1::ERROR_CODE_INTERNAL) note_broken_rule(*context_, command, outcome);
  return outcome;
}

void entry_machine::apply(std::uint64_t index, std::string_view payload) {
  if (payload.size() < head_bytes)
    throw core::table_error{errc::data_loss, "entry " + std::to_string(index) + " of the log is cut"};
  const bool is_own =
      has_entry() && core::read_u64(payload, 0) == context_->incarnation && core::read_u64(payload, 8) == number_;
  if (is_own) return apply_entry();
  v1::CommandBatch batch;
  if (!batch.ParseFromArray(payload.data() + head_bytes, static_cast<int>(payload.size() - head_bytes)))
    throw core::table_error{errc::data_loss, "commands of the log cannot be read"};
  std::uint64_t entry_bytes = 0;
  for (const auto& command : batch.commands()) {
    if (command.has_offer_slots() && !takes_offer(entry_bytes)) continue;
    const std::size_t first = effects_.assignments.size();
    apply_one(command);
    entry_bytes += assigned_since(first);
  }
  tell_state(applied_unix_ms_);
}

/// What other actors go by without asking.
void entry_machine::tell_state(std::int64_t applied_unix_ms) const {
  context_->time->observe(applied_unix_ms, read_clocks(*context_));
  context_->has_queue_defaults = machine_.has_queue_defaults();
}

void entry_machine::apply_entry() {
  for (const auto& command : own_commands_) {
    // They would be made again and again.
    if (!is_ok(apply_one(command).status())) were_own_refused_ = true;
  }
  if (!writes_.empty()) satisfied_.clear();
  for (std::size_t w = 0; w < writes_.size(); ++w)
    apply_write(writes_[w], is_refused_.empty() ? std::vector<bool>{} : is_refused_[w]);
  apply_offers();
  number_ = 0;
  append(finished_, std::exchange(writes_, {}));
  tell_state(applied_unix_ms_);
}

/// How much a worker wants beyond its slots.
void entry_machine::note_prefetch(const pending_write& write) {
  if (const auto& wish = write.request->prefetch) book_.set_prefetch(wish->worker, wish->session, wish->tasks);
}

void entry_machine::apply_write(pending_write& write, const std::vector<bool>& is_refused) {
  note_prefetch(write);
  for (std::size_t i = 0; i < write.request->commands.size(); ++i) {
    if (!is_refused.empty() && is_refused[i]) continue;
    write.outcomes[i] = apply_one(write.request->commands[i], write.request->session_actor != nullptr);
  }
}

bool entry_machine::takes_offer(std::uint64_t entry_bytes) const {
  return entry_bytes < core::entry_assignment_bytes_max || machine_.rules_level() < core::assignment_bytes_level;
}

std::uint64_t entry_machine::assigned_since(std::size_t first) const {
  std::uint64_t bytes = 0;
  for (const auto& made : std::span{effects_.assignments}.subspan(first)) bytes += core::size_of(made);
  return bytes;
}

void entry_machine::apply_offers() {
  std::uint64_t entry_bytes = 0;
  for (const auto& command : offers_) {
    // The offers that are left are made anew. An entry that stands in no log yet may end at a limit of this node, too.
    const v1::OfferSlots& offer = command.offer_slots();
    const worker_id worker{offer.worker_id()};
    if (!takes_offer(entry_bytes) ||
        (placement_ == placement::at_once && assigned_bytes_ >= context_->config.ledger.batch_bytes_max)) {
      left_out_ = worker;
      return;
    }
    const std::size_t first = effects_.assignments.size();
    const std::uint64_t ready = machine_.startable();
    const v1::Outcome outcome = apply_one(command);
    const std::uint32_t count = is_ok(outcome.status()) ? outcome.count() : 0;
    book_.note_served(worker);
    const std::uint64_t bytes = assigned_since(first);
    // Not if it has set steps aside, behind which others may stand; nor if it was of a session before this one.
    const bool has_found_no_more =
        count < offer.slots() && bytes < core::offer_bytes_max && ready - machine_.startable() <= count;
    if (has_found_no_more && book_.is_current(worker, {offer.session()})) satisfied_.insert(worker);
    leased_ += count;
    entry_bytes += bytes;
    assigned_bytes_ += bytes;
    for (const auto& made : std::span{effects_.assignments}.subspan(first))
      book_.add_unstarted(worker, {{made.message.task_id()}, {made.message.attempt()}}, core::size_of(made));
  }
}

// ---- sessions and time

void entry_machine::keep_time(bool is_leader) {
  if (is_leader) {
    context_->time->lead(machine_.applied_unix_ms(), read_clocks(*context_));
  } else {
    context_->time->follow();
  }
}

void entry_machine::forget_sessions() {
  book_.clear();
  satisfied_.clear();
  context_->sessions->clear();
}

}  // namespace hive
