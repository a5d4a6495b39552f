#include "metrics/activity.hpp"

#include <algorithm>
#include <sstream>
#include <string_view>
#include <thread>
#include <utility>

namespace hive::metrics {
namespace {

template <class Count>
void increase(v1::ActivityPeriod& period, Count get, void (v1::ActivityPeriod::*set)(std::uint64_t),
              std::uint64_t by = 1) {
  (period.*set)((period.*get)() + by);
}

/// The saved figures of a period, in order. A change here needs a new format name in activity_file.cpp.
using saved = v1::ActivityPeriod;
constexpr std::array<std::pair<std::uint64_t (saved::*)() const, void (saved::*)(std::uint64_t)>, 8> saved_figures{{
    {&saved::created, &saved::set_created},
    {&saved::started, &saved::set_started},
    {&saved::completed, &saved::set_completed},
    {&saved::failed, &saved::set_failed},
    {&saved::retried, &saved::set_retried},
    {&saved::canceled, &saved::set_canceled},
    {&saved::wait_p50_ms, &saved::set_wait_p50_ms},
    {&saved::wait_p99_ms, &saved::set_wait_p99_ms},
}};

}  // namespace

bool activity::has_period(std::chrono::milliseconds length) {
  return std::find(lengths_ms.begin(), lengths_ms.end(), length.count()) != lengths_ms.end();
}

void activity::series::add(const v1::ActivityPeriod& counts, const histogram& new_waits, std::int64_t length_ms) {
  const std::int64_t begin = counts.begin_unix_ms() - counts.begin_unix_ms() % length_ms;
  if (!periods.empty() && (begin - periods.back().begin_unix_ms()) / length_ms > static_cast<std::int64_t>(periods_max))
    periods.clear();
  std::int64_t next = periods.empty() ? begin : periods.back().begin_unix_ms() + length_ms;
  if (next <= begin) waits.fill(0);
  for (; next <= begin; next += length_ms) {
    periods.emplace_back().set_begin_unix_ms(next);
    if (periods.size() > periods_max) periods.pop_front();
  }
  v1::ActivityPeriod& newest = periods.back();
  newest.set_created(newest.created() + counts.created());
  newest.set_started(newest.started() + counts.started());
  newest.set_completed(newest.completed() + counts.completed());
  newest.set_failed(newest.failed() + counts.failed());
  newest.set_retried(newest.retried() + counts.retried());
  newest.set_canceled(newest.canceled() + counts.canceled());
  for (std::size_t bucket = 0; bucket < buckets; ++bucket) waits[bucket] += new_waits[bucket];
  newest.set_wait_p50_ms(wait_of(50));
  newest.set_wait_p99_ms(wait_of(99));
}

std::uint64_t activity::series::wait_of(std::uint64_t percent) const {
  std::uint64_t left = (periods.back().started() * percent + 99) / 100;
  for (std::size_t bucket = 0; bucket < buckets; ++bucket) {
    if (left <= waits[bucket]) return end_of_bucket(bucket);
    left -= waits[bucket];
  }
  return 0;
}

void activity::flush() {
  for (std::size_t i = 0; i < series_.size(); ++i) series_[i].add(pending_, pending_waits_, lengths_ms[i]);
  const std::int64_t begin = pending_.begin_unix_ms();
  pending_.Clear();
  pending_.set_begin_unix_ms(begin);
  pending_waits_.fill(0);
}

void activity::move_to(std::int64_t unix_ms) {
  if (has_begun_) {
    if (unix_ms < pending_.begin_unix_ms() + period.count()) return;  // the log's time may stand still
    flush();
  }
  has_begun_ = true;
  pending_.set_begin_unix_ms(unix_ms - unix_ms % period.count());
}

void activity::add_task(const v1::TaskEvent& event) {
  using one = v1::ActivityPeriod;
  one& now = pending_;
  const std::string_view name = event.name();
  if (name == "task.created") {
    increase(now, &one::created, &one::set_created);
  } else if (name == "task.leased") {
    increase(now, &one::started, &one::set_started);
    ++pending_waits_[bucket_of(event.wait_ms())];
  } else if (name == "task.completed") {
    increase(now, &one::completed, &one::set_completed);
  } else if (name == "task.failed") {
    increase(now, &one::failed, &one::set_failed);
  } else if (name == "task.retry_scheduled") {
    increase(now, &one::retried, &one::set_retried);
  } else if (name == "task.canceled") {
    increase(now, &one::canceled, &one::set_canceled);
  }
}

void activity::add(const v1::Event& event) {
  const bool is_plan = event.has_workflow() && event.workflow().name() == "plan.created";
  if (!event.has_task() && !is_plan) return;
  if (event.has_task() ? event.task().is_published() : event.workflow().is_published()) return;
  const std::lock_guard lock(mutex_);
  // A restarted member can apply entries again. The time tells those from the events of a new cluster in this folder.
  if (loaded_.seq != 0 && event.seq() <= loaded_.seq && event.time_unix_ms() <= loaded_.unix_ms) return;
  if (event.seq() > counted_.seq || event.time_unix_ms() > counted_.unix_ms)
    counted_ = {event.seq(), event.time_unix_ms()};
  ++changes_;
  if (event.has_task()) types_.add(event.task(), event.time_unix_ms());
  move_to(event.time_unix_ms());
  if (event.has_task()) return add_task(event.task());
  increase(pending_, &v1::ActivityPeriod::created, &v1::ActivityPeriod::set_created, event.workflow().step_count());
}

void activity::read(std::size_t count, std::int64_t now_unix_ms,
                    google::protobuf::RepeatedPtrField<v1::ActivityPeriod>& to, std::chrono::milliseconds length) {
  const std::lock_guard lock(mutex_);
  if (!has_begun_) return;
  move_to(now_unix_ms);
  flush();
  for (std::size_t which = 0; which < series_.size(); ++which) {
    if (lengths_ms[which] != length.count()) continue;
    const auto& periods = series_[which].periods;
    for (std::size_t i = periods.size() - std::min(count, periods.size()); i < periods.size(); ++i)
      *to.Add() = periods[i];
  }
}

v1::GetTypeStatsResponse activity::read_types(const v1::GetTypeStatsRequest& request, std::int64_t now_unix_ms,
                                              const live_attempts& live) {
  std::unique_lock lock(mutex_);
  return types_.read(request, now_unix_ms, live, [&lock] {
    lock.unlock();
    std::this_thread::yield();  // the mutex is not fair
    lock.lock();
  });
}

void activity::series::save(std::ostream& out) const {
  out << periods.size() << '\n';
  for (const v1::ActivityPeriod& one : periods) {
    for (const auto& figure : saved_figures) out << (one.*figure.first)() << ' ';
    out << '\n';
  }
  for (const std::uint64_t count : waits) out << count << ' ';
  out << '\n';
}

bool activity::series::load(std::istream& in, std::int64_t length_ms, std::int64_t now_unix_ms) {
  std::size_t count = 0;
  if (!(in >> count) || count == 0 || count > periods_max) return false;
  const std::int64_t newest = now_unix_ms - now_unix_ms % length_ms;
  for (; count > 0; --count) {
    v1::ActivityPeriod& one = periods.emplace_back();
    one.set_begin_unix_ms(newest - static_cast<std::int64_t>(count - 1) * length_ms);
    for (const auto& figure : saved_figures) {
      std::uint64_t value = 0;
      in >> value;
      (one.*figure.second)(value);
    }
  }
  for (std::uint64_t& waited : waits) in >> waited;
  return !in.fail();
}

std::string activity::save() {
  std::unique_lock lock(mutex_);
  if (!has_begun_) return {};
  flush();
  std::ostringstream out;
  out << pending_.begin_unix_ms() << '\n';
  for (const series& one : series_) one.save(out);
  out << counted_.seq << ' ' << counted_.unix_ms << '\n';
  const type_activity by_type = types_;
  lock.unlock();
  by_type.save(out);
  return out.str();
}

bool activity::load(const std::string& text, std::int64_t latest_unix_ms) {
  std::istringstream in(text);
  std::int64_t saved_unix_ms = 0;
  if (!(in >> saved_unix_ms) || saved_unix_ms < 0 || saved_unix_ms > latest_unix_ms) return false;
  std::array<series, lengths_ms.size()> loaded;
  for (std::size_t i = 0; i < loaded.size(); ++i) {
    if (!loaded[i].load(in, lengths_ms[i], saved_unix_ms)) return false;
  }
  log_position position;
  type_activity by_type;
  const bool has_types = !(in >> std::ws).eof();  // the text of release 1.2.0 ends here
  if (has_types && !by_type.load(in >> position.seq >> position.unix_ms)) return false;
  const std::lock_guard lock(mutex_);
  series_ = std::move(loaded);
  types_ = std::move(by_type);
  counted_ = loaded_ = position;
  move_to(saved_unix_ms);
  return true;
}

std::uint64_t activity::changes() {
  const std::lock_guard lock(mutex_);
  return changes_;
}

}  // namespace hive::metrics
