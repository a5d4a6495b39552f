#pragma once

#include <chrono>
#include <cstdint>
#include <map>
#include <set>
#include <string>

#include <caf/stateful_actor.hpp>
#include <caf/typed_event_based_actor.hpp>

#include "actors/context/local_messages.hpp"
#include "actors/context/poster.hpp"
#include "actors/context/service_context.hpp"

namespace hive {

/// An answer to a post, back on the actor's thread. The post says what was sent.
struct webhook_answer {
  v1::NotePost note;
};

using webhook_sender_actor = caf::typed_actor<caf::reacts_to<webhook_answer>, caf::reacts_to<caf::tick_atom>>;

/// Posts events to webhooks while this node leads: up to 100 at a time to each, one post after the other, so that they
/// arrive in order. Where each is stands in the tables alone and moves once a post was taken: what was under way when
/// a node died is posted again.
struct webhook_sender_state {
  static inline const char* const name = "webhook_sender";
  using pointer = webhook_sender_actor::stateful_pointer<webhook_sender_state>;

  /// Looks which webhooks have something to post now.
  void on_tick();
  void on_answer(v1::NotePost note);
  void serve(const v1::Webhook& webhook, const core::table_reader& tables);
  /// Writes down where the webhook is, and goes on from there.
  void put_down(v1::NotePost note);

  /// What was looked at behind the cursor in the tables, and did not pass the filter.
  struct look {
    std::uint64_t cursor = 0;
    std::uint64_t seen = 0;
    std::chrono::steady_clock::time_point since;  // the cursor is this one
  };

  /// Of a receiver that has answered 413. It is halved at each 413, and doubled after a run of successes.
  struct batch_limit {
    std::uint32_t events = 0;
    std::uint32_t successes = 0;
  };
  /// Returns true if the post was too large and can be split.
  bool adjust_batch(const v1::NotePost& note);

  pointer self = nullptr;
  service_context_ptr context;
  ledger_actor writer;
  std::map<std::string, look> looked_at;            // by webhook
  std::map<std::string, batch_limit> batch_limits;  // by webhook
  std::set<std::string> under_way;                  // webhooks with a post, or a note of one, that is not answered yet
};

webhook_sender_actor::behavior_type webhook_sender(webhook_sender_actor::stateful_pointer<webhook_sender_state> self,
                                                   service_context_ptr context, ledger_actor writer);

}  // namespace hive

CAF_ALLOW_UNSAFE_MESSAGE_TYPE(hive::webhook_answer)
