#pragma once

#include <memory>
#include <optional>
#include <vector>

#include <caf/actor_clock.hpp>
#include <caf/stateful_actor.hpp>
#include <caf/typed_event_based_actor.hpp>

#include "actors/context/local_messages.hpp"
#include "actors/writer/writer.hpp"
#include "config/repeated_line.hpp"
#include "core/state/rules_level.hpp"

namespace hive {

/// The writer of a node that stands alone: an entry has its place as soon as it is made. It blocks in fsync, so it
/// runs on network_loop::blocking_unit().
struct sole_writer_state : ordering {
  static inline const char* const name = "ledger";
  using pointer = ledger_actor::stateful_pointer<sole_writer_state>;

  void begin(core::table_transaction&) override {}
  [[nodiscard]] bool takes_entry() const override { return true; }
  [[nodiscard]] std::uint64_t entry_bytes_max() const override { return context->config.ledger.batch_bytes_max; }
  [[nodiscard]] std::uint32_t known_rules() const override { return core::rules_level_max; }
  void submit(core::table_transaction& tables) override { requests->maker()->commit_oldest(tables); }
  cycle_changes end() override {
    return requests->machine().applied().empty() ? cycle_changes::none : cycle_changes::original;
  }
  void send() override {}
  void release() override;
  /// A store that is full refuses new work and takes the rest; any other failure is everybody's answer.
  void fail(const error& why, std::vector<pending_write>&& writes) override;
  [[nodiscard]] bool serves() const override { return true; }

  void on_flush();

  pointer self = nullptr;
  service_context_ptr context;
  std::optional<writer> requests;
  bool is_second_try = false;
  caf::actor_clock::time_point retry_due;  // of what is left over, after a failure
  config::repeated_line failure_line;
};

/// `machine` must be loaded, and must keep the time as a leader.
ledger_actor::behavior_type sole_writer(ledger_actor::stateful_pointer<sole_writer_state> self,
                                        service_context_ptr context, std::shared_ptr<entry_machine> machine);

}  // namespace hive
