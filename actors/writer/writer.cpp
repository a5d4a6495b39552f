#include "actors/writer/writer.hpp"

#include <algorithm>
#include <iterator>

#include "actors/entries/slot_accounts.hpp"
#include "actors/front/front_actor.hpp"
#include "actors/writer/assignment_push.hpp"
#include "core/machine/commands.hpp"
#include "wire/messages/message_types.hpp"
#include "wire/messages/network_loop.hpp"

namespace hive {
namespace {

using steady = std::chrono::steady_clock;

/// While a cycle is written.
class write_mark {
 public:
  write_mark(service_context& context, steady::time_point now) : context_(context) { context_.writing_since = now; }
  ~write_mark() { context_.writing_since = steady::time_point{}; }
  write_mark(const write_mark&) = delete;
  write_mark& operator=(const write_mark&) = delete;

 private:
  service_context& context_;
};

/// Whether sending what these entries cause takes less time than waking the network thread for it would. Publishing a
/// second entry can write to the log, and the first one's messages must not wait for that.
bool is_quick_to_send(const std::vector<entry_result>& entries) {
  constexpr std::size_t items_max = 8;
  if (entries.size() != 1) return false;
  const entry_result& entry = entries.front();
  return entry.commands + entry.effects.assignments.size() + entry.effects.revocations.size() <= items_max;
}

/// Throws nothing: the neighbours wait for their answers.
void answer(pending_write& write) {
  auto& promise = write.promise;
  try {
    if (write.refusal) {
      promise.deliver(make_error(*write.refusal));
    } else if (write.request->respond) {
      promise.deliver(write.request->respond(std::move(write.outcomes)));
    } else {
      promise.deliver(std::make_shared<ledger_reply>(ledger_reply{std::move(write.outcomes)}));
    }
  } catch (...) {
    const error why = describe_exception("ledger");
    attempt_to("ledger", [&] { promise.deliver(make_error(why)); });
  }
}

}  // namespace

writer::writer(const char* actor, service_context_ptr context, std::shared_ptr<entry_machine> machine, ordering& order,
               wake_ups wake)
    : actor_(actor),
      context_(std::move(context)),
      order_(order),
      wake_(std::move(wake)),
      machine_(std::move(machine)),
      sender_(context_) {}

// ---- requests

void writer::take(ledger_request_ptr request, caf::response_promise promise) {
  // No other node can take new work, so its sender is told at once. Workers keep their reports for after the repair.
  if (const auto damage = context_->cluster ? std::nullopt : context_->store->damage();
      damage && std::any_of(request->commands.begin(), request->commands.end(), core::needs_room)) {
    promise.deliver(make_error(*damage));
    return;
  }
  std::uint64_t bytes = 0;
  for (const auto& command : request->commands) bytes += command.ByteSizeLong();
  if (bytes > order_.request_bytes_max()) {
    promise.deliver(make_error(error{errc::invalid_argument,
                                     "the request has " + std::to_string(bytes) + " bytes; a cluster accepts at most " +
                                         std::to_string(order_.request_bytes_max()) +
                                         " per request: split it into smaller requests",
                                     {}}));
    return;
  }
  pending_.push_back({std::move(request), std::move(promise), bytes});
  request_cycle();
}

void writer::request_cycle() {
  if (std::exchange(is_cycle_requested_, true)) return;
  wake_.for_cycle();
}

std::vector<pending_write> writer::take_batch() {
  std::size_t count = 0;
  std::size_t commands = 0;
  std::uint64_t bytes = 0;
  for (; count < pending_.size(); ++count) {
    const auto& request = *pending_[count].request;
    const std::uint64_t more = pending_[count].bytes;
    const bool is_over = bytes + more > order_.entry_bytes_max() ||
                         commands + request.commands.size() > context_->config.ledger.batch_commands_max;
    if (count > 0 && is_over) break;
    bytes += more;
    commands += request.commands.size();
  }
  if (count == pending_.size()) return std::exchange(pending_, {});
  const auto end = pending_.begin() + static_cast<std::ptrdiff_t>(count);
  std::vector<pending_write> batch(std::make_move_iterator(pending_.begin()), std::make_move_iterator(end));
  pending_.erase(pending_.begin(), end);
  return batch;
}

void writer::refuse(std::vector<pending_write>&& writes, const error& why) {
  for (auto& write : writes) attempt_to("ledger", [&] { write.promise.deliver(make_error(why)); });
}

// ---- leading

void writer::step_down(const error& why) {
  if (!maker_) return;
  if (maker_->has_in_flight()) machine_->unload();
  auto writes = maker_->roll_back();
  maker_.reset();
  reserve_ = {};
  refuse(std::move(writes), why);
  context_->news->end_all();  // their callers may have to look for the new leader
}

void writer::apply(std::uint64_t index, std::string_view payload, core::table_transaction& tables) {
  if (!maker_ || !maker_->has_in_flight()) return machine_->apply(index, payload, tables);
  // A leader steps down between two cycles, before it applies what its successor has committed.
  if (!maker_->is_oldest(payload))
    throw core::table_error{errc::internal, "entry " + std::to_string(index) + " is not the one that was executed"};
  maker_->commit_oldest(tables);
}

// ---- the cycle

void writer::run_cycle(const std::string& refusal) {
  if (!machine_->is_loaded()) {
    if (auto loaded = machine_->load(); !loaded) return order_.fail(loaded.failure(), take_batch());
    if (maker_) maker_->reload();
  }
  if (const auto failure = try_cycle(refusal)) return order_.fail(*failure, roll_back());
  release();
}

/// Nothing of the cycle has happened, and the entries in flight are given up: their requests.
std::vector<pending_write> writer::roll_back() {
  machine_->unload();
  std::vector<pending_write> writes;
  const auto add = [&](std::vector<pending_write>&& more) {
    std::move(more.begin(), more.end(), std::back_inserter(writes));
  };
  for (entry_result& entry : machine_->take_applied()) add(std::move(entry.writes));
  if (maker_) add(maker_->roll_back());
  return writes;
}

void writer::try_again(std::vector<pending_write>&& writes, const std::string& refusal) {
  pending_.insert(pending_.begin(), std::make_move_iterator(writes.begin()), std::make_move_iterator(writes.end()));
  run_cycle(refusal);
}

/// With a field clients do not ask again and again for what lasts until somebody makes room.
std::optional<error> writer::no_room(const std::string& why) const {
  const bool will_last = context_->store->is_nearly_full() && !order_.may_find_room() && !order_.waits_for_snapshot();
  return error{errc::resource_exhausted, why, will_last ? "storage" : ""};
}

/// What waits beyond this entry is for the next cycle.
void writer::make_entry(const std::string& refusal, core::table_transaction& tables) {
  using persistence::shortage;
  const shortage lacking = refusal.empty() && has_work() ? context_->store->lacks() : shortage::none;
  std::string why = refusal;
  if (lacking == shortage::copy || order_.waits_for_snapshot()) {
    why = "the node has little room and is slowing new work until a backup or snapshot has advanced; try again";
  } else if (lacking != shortage::none) {
    why = context_->store->why_full();
  }
  auto lack = why.empty() ? std::nullopt : no_room(why);
  const auto followers = has_work() ? order_.followers_room() : std::nullopt;
  const bool are_followers_full = followers && followers->is_full;
  if (!lack && are_followers_full)
    lack = error{errc::resource_exhausted,
                 "the storage of too many members is full: hivectl status names them. New work is rejected until "
                 "they have room",
                 "storage"};
  const std::uint32_t known_rules = order_.known_rules();
  maker_->note_peers_spare_bytes(followers ? followers->after_storing(followers->reserve_bytes).free_bytes
                                           : UINT64_MAX);
  std::vector<pending_write> batch = take_batch();
  // A batch of several requests is small enough for the reserve.
  const bool is_large = batch.size() == 1 && batch.front().bytes > order_.entry_bytes_max();
  if (context_->cluster && (is_large || is_lasting(lacking) || (followers && followers->uses_reserve()))) {
    const persistence::storage_figures storage = context_->store->figures();
    member_room room = member_room::of(storage, false);
    if (followers && followers->bytes_for_data() < room.bytes_for_data()) room = *followers;
    room.is_full = is_lasting(lacking) || are_followers_full;
    reserve_.refuse_what_cannot_fit(room, storage.used_bytes, tables, batch);
  }
  if (!maker_->make(batch, lack, known_rules, tables)) return;
  pending_.insert(pending_.begin(), std::make_move_iterator(batch.begin()), std::make_move_iterator(batch.end()));
  order_.submit(tables);
}

std::optional<error> writer::try_cycle(const std::string& refusal) try {
  const auto begun = steady::now();
  const write_mark mark(*context_, begun);
  const auto transaction = context_->store->write();
  order_.begin(*transaction);
  if (order_.takes_entry()) make_entry(refusal, *transaction);
  const cycle_changes changes = order_.end();
  if (changes == cycle_changes::none) return std::nullopt;
  const auto applied = steady::now();
  const auto committed = changes == cycle_changes::derived ? transaction->commit_later() : transaction->commit();
  if (!committed) return committed.failure();
  attempt_to(actor_, [&] {  // nothing that is thrown undoes it
    if (context_->probe == nullptr) return;
    // A member syncs an entry in one cycle, and applies it in a later one that need not sync.
    if (changes == cycle_changes::original) context_->probe->commit_synced(steady::now() - applied);
    std::size_t commands = 0;
    for (const entry_result& entry : machine_->applied()) commands += entry.commands;
    if (commands > 0) context_->probe->batch_applied(commands, applied - begun);
  });
  return std::nullopt;
} catch (const core::table_error& problem) {
  return error{problem.code(), problem.what(), {}};
} catch (const std::exception& problem) {
  return error{errc::internal, problem.what(), {}};
}

void writer::release() {
  // It is committed: whatever is thrown by one of these, the others are done.
  attempt_to(actor_, [&] { order_.send(); });
  if (maker_) maker_->settle();
  auto entries = machine_->take_applied();
  std::optional<send_scope> sending;
  if (is_quick_to_send(entries)) sending.emplace();
  for (entry_result& entry : entries) release(entry);
  sending.reset();
  attempt_to(actor_, [&] { order_.release(); });
  for (entry_result& entry : entries) attempt_to(actor_, [&] { send_effects(std::move(entry.effects)); });
}

/// One entry after the other: its assignments are for the sessions that were open behind it.
void writer::release(entry_result& entry) {
  attempt_to(actor_, [&] {
    machine_->publish(entry);
    update_sessions(*context_->sessions, entry);
  });
  auto arrived_at = steady::now();
  // A registration is answered before its first assignments leave: the worker learns its session first.
  for (auto& write : entry.writes) {
    arrived_at = std::min(arrived_at, write.request->arrived_at);
    if (write.request->session_actor) answer(write);
  }
  // What somebody waits for goes first: work to the workers, then the answers. Readers of events come last.
  if (order_.serves()) {
    attempt_to(actor_, [&] { push_to_sessions(*context_, entry.effects, arrived_at); });
    // Before a tick is answered, or it would be repeated.
    sender_.tell_due(entry.state.next_due_unix_ms, entry.state.next_schedule_unix_ms);
  }
  attempt_to(actor_, [&] { context_->news->tell(entry.effects); });
  for (auto& write : entry.writes) {
    if (!write.request->session_actor) answer(write);
  }
}

void writer::send_effects(core::effects&& effects) {
  if (sender_.send(std::move(effects))) wake_.for_readers(effects_sender::pause);
}

void writer::flush_effects() {
  if (sender_.flush()) wake_.for_readers(effects_sender::pause);
}

}  // namespace hive
