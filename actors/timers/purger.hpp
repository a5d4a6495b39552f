#pragma once

#include <chrono>
#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include <caf/stateful_actor.hpp>
#include <caf/typed_event_based_actor.hpp>

#include "actors/context/local_messages.hpp"
#include "actors/context/service_context.hpp"

namespace hive {

/// Keeps the tables below storage.keep_bytes_max: looks once a second how much they take, and has what ended first
/// purged until that is enough, and the events of that time. Only the node that leads does so, by the commands by which
/// people purge tasks and settings limit events, so that all nodes do the same. Not there without that setting.
struct purger_state {
  static inline const char* const name = "purger";
  using pointer = purger_actor::stateful_pointer<purger_state>;
  using steady = std::chrono::steady_clock;

  /// What ended within so long stays: whoever waits for a result reads it first, and who repeats a create, which
  /// clients do for a minute, finds its idempotency key.
  static constexpr std::chrono::milliseconds kept_min{120'000};

  void on_wake();
  void look();
  /// Waits for nothing that was to go, and looks from the first timer on.
  void start_over();
  void purge_next(std::uint64_t used_bytes);
  void on_purged(const ledger_reply& reply);
  void on_nothing_left();
  /// Events are purged by timers once the rules have the lower limit.
  void limit_events(const core::table_reader& tables, std::int64_t from_unix_ms);
  /// What was to go is still being erased.
  [[nodiscard]] bool is_erasing() const;
  void wake_after(std::chrono::milliseconds pause);
  void tell(const char* what, std::uint64_t used_bytes) const;

  pointer self = nullptr;
  service_context_ptr context;
  ledger_actor writer;
  std::string looked_to;               // core::ended_tasks
  std::vector<std::uint64_t> parents;  // the same
  std::uint64_t events_from = 0;       // the first one that is to stay; 0: none was to go
  steady::time_point events_wait_until;
  int futile_looks = 0;  // since the tables became too large: those that found no task to purge
  std::optional<steady::time_point> purged_at;
};

purger_actor::behavior_type purger(purger_actor::stateful_pointer<purger_state> self, service_context_ptr context,
                                   ledger_actor writer);

}  // namespace hive
