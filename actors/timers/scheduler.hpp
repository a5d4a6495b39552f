#pragma once

#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>

#include <caf/actor_clock.hpp>
#include <caf/stateful_actor.hpp>
#include <caf/typed_event_based_actor.hpp>

#include "actors/context/local_messages.hpp"
#include "actors/context/service_context.hpp"

namespace hive {

/// Proposes what becomes of the times of schedules that have come, up to 1,000 in a request, and at once again while
/// more are due. The writer tells it when the next one starts, and says that there is none while another node leads. It
/// has no memory that counts: what is due stands in the tables, and so does what has fired. When its node begins to
/// lead it looks once whether the time zone data here give other next times than those that stand there, in steps.
struct scheduler_state {
  static inline const char* const name = "scheduler";
  using pointer = scheduler_actor::stateful_pointer<scheduler_state>;

  void on_due(schedule_due due);
  void on_wake();
  /// Waits for the next time, or proposes what is due.
  void arrange();
  void fire_due();
  /// The next schedules whose times may have moved.
  void review();
  void propose(ledger_request_ptr request);

  pointer self = nullptr;
  service_context_ptr context;
  ledger_actor writer;
  std::int64_t due_unix_ms = -1;
  std::optional<caf::actor_clock::time_point> wakes_at;   // of the earliest delayed message under way
  std::optional<caf::actor_clock::time_point> pauses_to;  // after a request of which nothing came
  std::optional<std::uint64_t> reviewed;                  // the last schedule; not set: all have been
  bool is_proposing = false;
};

scheduler_actor::behavior_type scheduler(scheduler_actor::stateful_pointer<scheduler_state> self,
                                         service_context_ptr context, ledger_actor writer);

}  // namespace hive
