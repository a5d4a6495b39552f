#include "actors/context/storage_watch.hpp"

#include <algorithm>
#include <exception>
#include <string>

#include "config/logging.hpp"

#include <spdlog/spdlog.h>

namespace hive {
namespace {

constexpr const char* log_component = "persistence";

/// A disk that is nearly full has room now and again: tasks end, and their pages are used anew.
constexpr int looks_with_room_min = 3;

/// A longer log is being kept for a snapshot and soon goes again, so history must not be purged for it.
constexpr std::uint64_t lasting_log_bytes_max = 160ULL << 20;
/// The background scan verifies so much at each look, and begins a new pass at most this often.
constexpr std::uint64_t scan_bytes = 2ULL << 20;
constexpr std::chrono::hours scan_interval{6};

}  // namespace

std::uint64_t two_databases_bytes(const persistence::storage_figures& figures) {
  return figures.disk_room_bytes / 100 * two_databases_percent;
}

std::uint64_t purge_threshold_bytes(const config::node_config& settings, const persistence::storage_figures& figures,
                                    bool fits_two_databases) {
  const auto& storage = settings.storage;
  if (storage.keep_percent_max == 0 || figures.room_bytes == 0) return storage.keep_bytes_max;
  std::uint64_t share = figures.room_bytes * storage.keep_percent_max / 100;
  if (fits_two_databases && !storage.is_keep_chosen) share = std::min(share, two_databases_bytes(figures));
  const std::uint64_t for_tables = share - std::min({figures.log_bytes, lasting_log_bytes_max, share / 8});
  return storage.keep_bytes_max == 0 ? for_tables : std::min(storage.keep_bytes_max, for_tables);
}

void storage_watch::look_for_damage() {
  if (is_damage_logged_) return;
  if (const auto now = std::chrono::steady_clock::now(); scan_.is_done && now - scan_began_ >= scan_interval) {
    scan_ = {};
    scan_began_ = now;
  }
  // The store remembers damage. After any other failure, the next look continues.
  static_cast<void>(context_->store->verify(scan_, scan_bytes));
  if (const auto found = context_->store->damage()) {
    const auto log = config::logger(log_component);
    if (persistence::is_lost_file(found) || persistence::is_overwritten(found))
      log->error("a file of the data folder is lost, so this node takes no more writes: {}", found->message);
    else
      log->error("the disk has returned damaged data, so this node takes no more writes: {}", found->message);
    is_damage_logged_ = true;
  }
}

void storage_watch::look() {
  try {
    // A start reads again what the disk has, and writes it anew.
    if (const auto why = context_->store->broken(); why && context_->on_actor_ended)
      context_->on_actor_ended("storage", why->message);
    const persistence::storage_figures figures = context_->store->figures();
    context_->purge_above_bytes = purge_threshold_bytes(context_->config, figures, context_->fits_two_databases);
    if (figures.copies_ended > std::exchange(copies_ended_, figures.copies_ended)) {
      context_->copy_ended_unix_ms = context_->now_unix_ms();
      config::logger(log_component)
          ->error("a backup or snapshot was ended to make room used_bytes={} room_bytes={}", figures.used_bytes,
                  figures.room_bytes);
    }
    look_for_damage();
    auto& told = context_->storage_trouble;
    const std::string why = context_->store->why_full();
    const bool was_full = !told.get().empty();
    if (!why.empty()) {
      if (!was_full) config::logger(log_component)->error("there is no room for new work: {}", why);
      looks_with_room_ = 0;
      told.set(why);
      return;
    }
    if (!was_full || ++looks_with_room_ < looks_with_room_min) return;
    const auto now = context_->store->figures();
    config::logger(log_component)
        ->info("there is room again: new work is taken used_bytes={} limit_bytes={} disk_free_bytes={}", now.used_bytes,
               now.limit_bytes, now.disk_free_bytes);
    told.set({});
  } catch (const std::exception& problem) {
    config::logger(log_component)->warn("cannot look at the storage: {}", problem.what());
  }
}

}  // namespace hive
