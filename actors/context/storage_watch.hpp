#pragma once

#include <optional>

#include "actors/context/service_context.hpp"
#include "base/periodic.hpp"

namespace hive {

/// A member needs a snapshot and its own database on its disk at once. Two of this share fit, with their redo logs.
constexpr std::uint32_t two_databases_percent = 42;
std::uint64_t two_databases_bytes(const persistence::storage_figures& figures);

/// The size of the tables above which history is purged early, by the storage settings; 0: never. The room that
/// storage.keep_percent_max divides is what this database can use, so other files on a large disk purge nothing.
std::uint64_t purge_threshold_bytes(const config::node_config& settings, const persistence::storage_figures& figures,
                                    bool fits_two_databases = false);

/// Looks once a second whether new work is refused because the storage or its disk is full, tells that to
/// service_context::storage_trouble, and logs each change. A storage that can only go on after a start is told as a
/// part of the node that has ended. On a thread of its own: who looks at a disk that does not answer waits for ever.
/// Also keeps service_context::purge_above_bytes, and slowly verifies all rows. The store outlives it.
class storage_watch {
 public:
  explicit storage_watch(service_context_ptr context) : context_(std::move(context)) {}

  void start() {
    thread_.emplace(look_interval, [this] { look(); });
  }
  /// One look; what start() does again and again.
  void look();

  static constexpr std::chrono::milliseconds look_interval{1000};

 private:
  void look_for_damage();

  service_context_ptr context_;
  persistence::verification scan_;
  std::chrono::steady_clock::time_point scan_began_ = std::chrono::steady_clock::now();
  bool is_damage_logged_ = false;
  std::uint64_t copies_ended_ = 0;
  int looks_with_room_ = 0;
  std::optional<periodic> thread_;  // last: it uses the others
};

}  // namespace hive
