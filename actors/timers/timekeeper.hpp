#pragma once

#include <optional>

#include <caf/actor_clock.hpp>
#include <caf/stateful_actor.hpp>
#include <caf/typed_event_based_actor.hpp>

#include "actors/context/local_messages.hpp"
#include "actors/context/service_context.hpp"
#include "config/repeated_line.hpp"

namespace hive {

/// Proposes a Tick when the first durable timer is due, and the next one at once while more is due. Sleeps on one
/// delayed message; wakes at least every ten seconds so that a change of the wall clock is seen. While the wall clock
/// is far behind the log it proposes a tick that often as well: a node that starts anew knows only what time the log
/// had.
struct timekeeper_state {
  static inline const char* const name = "timekeeper";
  using pointer = timekeeper_actor::stateful_pointer<timekeeper_state>;

  void on_due(timer_due due);
  void on_wake();
  /// Waits for the next timer, or proposes a tick if it is due.
  void arrange();
  /// `skipped_ms`: how far testing.skip_time has just moved the time.
  void propose(std::int64_t skipped_ms = 0);

  pointer self = nullptr;
  service_context_ptr context;
  ledger_actor writer;
  std::int64_t due_unix_ms = -1;
  std::optional<caf::actor_clock::time_point> wakes_at;  // of the earliest delayed message under way
  caf::actor_clock::time_point last_tick;
  config::repeated_line failure_line;
  bool is_proposing = false;
};

timekeeper_actor::behavior_type timekeeper(timekeeper_actor::stateful_pointer<timekeeper_state> self,
                                           service_context_ptr context, ledger_actor writer);

}  // namespace hive
