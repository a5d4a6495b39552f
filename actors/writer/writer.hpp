#pragma once

#include <chrono>
#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include <caf/response_promise.hpp>

#include "actors/context/local_messages.hpp"
#include "actors/context/service_context.hpp"
#include "actors/entries/entry_machine.hpp"
#include "actors/entries/entry_maker.hpp"
#include "actors/writer/effects_sender.hpp"
#include "actors/writer/ordering.hpp"
#include "actors/writer/reserve_guard.hpp"

namespace hive {

/// The single writer of a node. Whatever waits in its actor's mailbox becomes one cycle: one transaction with one
/// fsync. While one cycle is on its way to disk the next one gathers, so no timer is needed and a lone request never
/// waits. Nothing is answered and no effect leaves before the commit. Single-threaded: part of the actor that is the
/// writer.
class writer {
 public:
  /// How the actor is woken.
  struct wake_ups {
    std::function<void()> for_cycle;                             // once all that waits in its mailbox has been taken in
    std::function<void(std::chrono::milliseconds)> for_readers;  // then comes flush_effects()
  };

  writer(const char* actor, service_context_ptr context, std::shared_ptr<entry_machine> machine, ordering& order,
         wake_ups wake);

  /// This node makes entries from now on.
  void lead(entry_maker::commitment when) { maker_.emplace(context_, *machine_, when); }
  /// No longer. Who waits for an entry that is not committed yet is told `why`.
  void step_down(const error& why);
  [[nodiscard]] bool is_leading() const { return maker_.has_value(); }
  [[nodiscard]] bool has_room_in_flight() const { return maker_ && maker_->has_room(); }
  /// Null while this node does not lead.
  [[nodiscard]] entry_maker* maker() { return maker_ ? &*maker_ : nullptr; }
  /// The next entry of the log is committed: this node's own or another's. Throws core::table_error.
  void apply(std::uint64_t index, std::string_view payload, core::table_transaction& tables);

  /// Takes a request, which is answered after the cycle that it becomes a part of.
  void take(ledger_request_ptr request, caf::response_promise promise);
  /// Asks for a cycle, once however often it is called before that.
  void request_cycle();
  /// It has come: the next request asks for another one.
  void note_woken() { is_cycle_requested_ = false; }
  /// `refusal`: why new work is refused in it; empty: the store says.
  void run_cycle(const std::string& refusal = {});
  /// Puts these in front of what waits, and runs a cycle that refuses new work.
  void try_again(std::vector<pending_write>&& writes, const std::string& refusal);
  /// Requests wait, or tasks that a worker would take.
  [[nodiscard]] bool has_work() const { return !pending_.empty() || (maker_ && maker_->has_more()); }
  [[nodiscard]] bool has_pending() const { return !pending_.empty(); }

  /// Answers them all with this. Throws nothing.
  static void refuse(std::vector<pending_write>&& writes, const error& why);
  void refuse_pending(const error& why) { refuse(std::exchange(pending_, {}), why); }

  void send_effects(core::effects&& effects);
  void flush_effects();

  [[nodiscard]] entry_machine& machine() const { return *machine_; }
  [[nodiscard]] effects_sender& sender() { return sender_; }

 private:
  std::optional<error> try_cycle(const std::string& refusal);
  [[nodiscard]] std::optional<error> no_room(const std::string& why) const;
  std::vector<pending_write> take_batch();
  void make_entry(const std::string& refusal, core::table_transaction& tables);
  std::vector<pending_write> roll_back();
  void release();
  void release(entry_result& entry);

  const char* const actor_;
  const service_context_ptr context_;
  ordering& order_;
  const wake_ups wake_;
  const std::shared_ptr<entry_machine> machine_;
  std::optional<entry_maker> maker_;
  effects_sender sender_;
  reserve_guard reserve_;
  std::vector<pending_write> pending_;
  bool is_cycle_requested_ = false;
};

}  // namespace hive
