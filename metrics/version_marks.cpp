#include "metrics/version_marks.hpp"

#include <algorithm>
#include <iomanip>
#include <istream>
#include <ostream>

namespace hive::metrics {
namespace {

/// An earlier version has taken over once it has had all attempts for this long, and at least this many.
constexpr std::int64_t takeover_ms = 60'000;
constexpr std::uint64_t takeover_attempts = 10;
/// Without this, more than count_max versions side by side would be forgotten and marked again all the time.
constexpr std::int64_t mark_kept_ms_min = 3'600'000;

}  // namespace

bool version_marks::note_attempt(const std::string& version, worker_id worker, std::int64_t unix_ms) {
  const bool is_new_worker = worker.value > newest_worker_.value;
  if (is_new_worker) newest_worker_ = worker;
  if (version != streak_.version) {
    streak_.version = version;
    streak_.unix_ms = unix_ms;
    streak_attempts_ = 0;
  }
  ++streak_attempts_;
  if (version.empty() || (!marks_.empty() && marks_.back().version == version)) return false;
  const bool is_known = std::ranges::any_of(marks_, [&](const mark& one) { return one.version == version; });
  const bool has_taken_over = streak_attempts_ >= takeover_attempts && unix_ms - streak_.unix_ms >= takeover_ms;
  const bool has_room = marks_.size() < count_max || unix_ms - marks_.front().unix_ms >= mark_kept_ms_min;
  const bool has_arrived = has_room && (is_new_worker || !is_known);
  if (!has_arrived && !has_taken_over) return false;
  if (marks_.size() == count_max) marks_.erase(marks_.begin());
  marks_.push_back(streak_);
  return true;
}

void version_marks::save(std::ostream& out) const {
  out << newest_worker_.value << ' ' << marks_.size();
  for (const mark& one : marks_) out << ' ' << std::quoted(one.version) << ' ' << one.unix_ms;
  out << '\n';
}

bool version_marks::load(std::istream& in) {
  std::size_t count = 0;
  if (!(in >> newest_worker_.value >> count) || count > count_max) return false;
  marks_.resize(count);
  for (mark& one : marks_) in >> std::quoted(one.version) >> one.unix_ms;
  return !in.fail();
}

}  // namespace hive::metrics
