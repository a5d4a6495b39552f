#include "apps/hived/history_watch.hpp"

#include <chrono>
#include <exception>
#include <utility>

#include <spdlog/spdlog.h>

#include "config/logging.hpp"

namespace hive::apps {
namespace {

constexpr int looks_between_passes = 10;

}  // namespace

history_watch::history_watch(service_context& context)
    : context_(context), thread_(std::chrono::seconds{1}, [this] { look(); }) {}

void history_watch::look() {
  try {
    // Purging holds the tables just below the threshold. Followers see that too, although only the leader decides it.
    const std::uint64_t threshold = context_.purge_above_bytes;
    const std::uint64_t margin = threshold / (depth_.is_cut_short() ? 10 : 100);
    const bool is_fetching = context_.cluster && context_.cluster->status().is_installing();  // lowers it for a while
    depth_.set_is_cut_short(threshold != 0 && !is_fetching && context_.store->state_bytes() >= threshold - margin);
    if (looks_to_rest_ > 0) --looks_to_rest_;
    if (looks_to_rest_ == 0) measure();
  } catch (const std::exception& problem) {
    // The store is being replaced, or is damaged and says so itself.
    config::logger("persistence")->debug("cannot measure the history: {}", problem.what());
    census_ = {};
    looks_to_rest_ = looks_between_passes;
  }
  context_.history.set(depth_);
}

void history_watch::measure() {
  const auto tables = context_.store->read();
  if (!is_measuring_) {
    const core::event_span events = core::stored_events(*tables);
    const std::array<std::uint64_t, 3> now{events.first, events.end, tables->size(core::table::task_status)};
    if (std::exchange(measured_tables_, now) == now) return;
    is_measuring_ = true;
  }
  const auto found = census_.step(*tables, log_now_unix_ms(context_));
  if (!found) return;
  is_measuring_ = false;
  looks_to_rest_ = looks_between_passes;
  depth_.set_completed_since_unix_ms(found->of(core::history_class::completed).since_unix_ms);
  depth_.set_failed_since_unix_ms(found->of(core::history_class::failed).since_unix_ms);
  depth_.set_keyed_since_unix_ms(found->of(core::history_class::with_live_key).since_unix_ms);
  depth_.set_events_since_unix_ms(found->events.since_unix_ms);
}

}  // namespace hive::apps
