#pragma once

#include <utility>

#include "actors/front/front_actor.hpp"
#include "actors/writer/writer.hpp"

namespace hive {

// What the two actors that write have in common: of a node alone, and of a member. Their state has the writer as
// `requests`.

template <class Self>
writer::wake_ups wake_ups_of(Self* self) {
  return {[self] { self->send(self, flush_batch{}); },
          [self](auto pause) { self->delayed_send(self, pause, flush_effects{}); }};
}

template <class Self>
auto on_ledger_request(Self* self) {
  return guarded(self, [self](ledger_request_ptr& request) -> caf::result<ledger_reply_ptr> {
    auto promise = self->make_response_promise();
    self->state.requests->take(std::move(request), promise);
    return promise;
  });
}

template <class Self>
auto on_flush_effects(Self* self) {
  return guarded(self, [self](flush_effects) { self->state.requests->flush_effects(); });
}

template <class Self>
auto on_session_closed(Self* self) {
  return guarded(self, [self](const session_closed& closed) {
    if (entry_maker* maker = self->state.requests->maker()) maker->suspend(closed.worker, closed.session);
  });
}

}  // namespace hive
