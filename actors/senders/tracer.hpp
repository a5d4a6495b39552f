#pragma once

#include <cstdint>

#include <caf/stateful_actor.hpp>
#include <caf/typed_event_based_actor.hpp>

#include "actors/context/local_messages.hpp"
#include "actors/context/service_context.hpp"

namespace hive {

using tracer_actor = caf::typed_actor<caf::reacts_to<committed_effects>>;

/// Makes spans of tasks that have ended, while this node leads. There only if the node traces.
struct tracer_state {
  static inline const char* const name = "tracer";
  using pointer = tracer_actor::stateful_pointer<tracer_state>;

  void on_committed(const committed_effects& committed);
  /// Reads from the log the events before `end_seq` that the writer has not passed on. It skips events while their
  /// readers are behind, and still holds the last ones when the node stops.
  void catch_up(std::uint64_t end_seq);
  void export_ended(const core::table_reader& tables, const v1::Event& event) const;

  service_context_ptr context;
  std::uint64_t next_seq = 0;  // the first event that it has not seen
};

tracer_actor::behavior_type tracer(tracer_actor::stateful_pointer<tracer_state> self, service_context_ptr context);

}  // namespace hive
