#include "metrics/type_activity.hpp"

#include <algorithm>
#include <iomanip>
#include <istream>
#include <ostream>
#include <string_view>
#include <utility>

#include "metrics/names.hpp"

namespace hive::metrics {
namespace {

/// A type that has been idle for this long gives its place to a new one.
constexpr std::int64_t evicted_idle_ms = 3'600'000;
/// So that the first attempts of a period do not give a huge rate.
constexpr std::int64_t covered_ms_min = 1'000;
constexpr std::int64_t history_ms = 2 * attempt_history::period_ms_max;
/// The places beyond names::types_max are for types that fail.
constexpr std::size_t tracked_types_max = 2 * names::types_max;
/// Leaves room for types that have no history, but tasks that wait for a retry.
constexpr std::size_t listed_types_max = tracked_types_max + names::types_max;

// docs/operate/monitoring.md states these thresholds.
constexpr std::uint64_t judged_attempts_min = 5;
constexpr std::uint64_t baseline_runs_min = 10;
constexpr std::uint64_t judged_p95_runs_min = 100;
constexpr std::uint64_t failing_percent_min = 20;
constexpr std::int64_t slower_factor_min = 3;
constexpr std::int64_t slower_ms_min = 100;
constexpr std::int64_t hanging_ms_min = 10'000;

std::uint64_t runs_in(const v1::TypeFigures& figures) { return figures.attempts_ended() - figures.attempts_failed(); }

/// `failed` is 0 unless several tasks have failed; see attempt_history::have_several_failed().
bool fails_often(std::uint64_t runs, std::uint64_t failed) {
  if (runs == 0) return failed != 0;
  return failed >= judged_attempts_min && failed * 100 >= (runs + failed) * failing_percent_min;
}

bool can_be_judged(std::uint64_t runs, std::uint64_t failed) {
  return runs >= judged_attempts_min || fails_often(runs, failed);
}

bool has_grown(std::int64_t now_ms, std::int64_t before_ms) {
  return now_ms >= std::max(before_ms * slower_factor_min, before_ms + slower_ms_min);
}

/// The median misses a slowdown in a minority of attempts, such as one of a workflow's wakings.
bool is_slower(const v1::TypeFigures& current, const v1::TypeFigures& previous) {
  const std::uint64_t runs = std::min(runs_in(current), runs_in(previous));
  return (runs >= judged_attempts_min && has_grown(current.run_p50_ms(), previous.run_p50_ms())) ||
         (runs >= judged_p95_runs_min && has_grown(current.run_p95_ms(), previous.run_p95_ms()));
}

/// An attempt's age is a lower bound of its run time. Percentiles would miss a hang, which takes only a few attempts to
/// fill all slots, so each attempt is compared with the longest one that has ended.
void note_hanging(const attempt_history& history, const std::vector<std::int64_t>& started_unix_ms,
                  std::int64_t now_unix_ms, v1::TypeStats& stats) {
  const auto is_old = [&](std::int64_t started) { return now_unix_ms - started >= hanging_ms_min; };
  if (std::ranges::none_of(started_unix_ms, is_old)) return;  // saves the sum of the whole history
  const auto longest_ms = history.longest_run_ms(judged_attempts_min);
  if (!longest_ms) return;
  for (const std::int64_t started : started_unix_ms) {
    const std::int64_t age_ms = now_unix_ms - started;
    if (!is_old(started) || !has_grown(age_ms, *longest_ms)) continue;
    stats.set_hanging(stats.hanging() + 1);
    stats.set_hanging_ms(std::max(stats.hanging_ms(), age_ms));
    stats.set_longest_run_ms(*longest_ms);
  }
}

/// Such an attempt is neither a success nor a failure. Its run time would make a hang look normal.
bool is_interrupted(const v1::TaskEvent& event) {
  return event.state() == v1::TASK_STATE_CANCELED || event.reason() == v1::REASON_LEASE_RETURNED ||
         event.reason() == v1::REASON_UPDATED_BY_CLIENT;
}

bool has_attempts(const v1::TypeFigures& figures) { return figures.started() != 0 || figures.attempts_ended() != 0; }

/// Rounded down to a step of the history.
std::int64_t begin_of_period(std::int64_t end_unix_ms, std::int64_t period_ms) {
  const std::int64_t step_ms = attempt_history::step_ms_of(period_ms);
  return (end_unix_ms - period_ms) / step_ms * step_ms;
}

}  // namespace

void type_activity::add(const v1::TaskEvent& event, std::int64_t unix_ms) {
  if (first_unix_ms_ == 0) first_unix_ms_ = unix_ms;
  last_unix_ms_ = std::max(last_unix_ms_, unix_ms);  // under overload, events can overtake each other
  const bool has_outcome = event.is_attempt_failed() || (event.has_ran_ms() && !is_interrupted(event));
  if (has_outcome || std::string_view{event.name()} == "task.leased")
    history_of(event.type(), event.is_attempt_failed()).add(event, last_unix_ms_);
}

attempt_history& type_activity::history_of(const std::string& type, bool has_failed) {
  if (const auto found = types_.find(type); found != types_.end()) return found->second;
  const auto has_room = [&] { return types_.size() < (has_failed ? tracked_types_max : names::types_max); };
  if (has_room()) return types_[type];
  if (last_unix_ms_ < full_until_unix_ms_) return untracked_;
  const auto idlest = std::ranges::min_element(types_, {}, [](const auto& one) { return one.second.last_unix_ms(); });
  full_until_unix_ms_ = idlest->second.last_unix_ms() + evicted_idle_ms;
  if (last_unix_ms_ < full_until_unix_ms_) return untracked_;
  types_.erase(idlest);
  return has_room() ? types_[type] : untracked_;
}

v1::TypeFigures type_activity::figures_of(const attempt_history& history, std::int64_t from_unix_ms,
                                          std::int64_t to_unix_ms) const {
  v1::TypeFigures figures = history.sum(from_unix_ms, to_unix_ms);
  // Once the history has been full, a type may have had attempts before its first span.
  const std::int64_t known_since =
      untracked_.last_unix_ms() == 0 ? first_unix_ms_ : history.next_unix_ms(0).value_or(0);
  const std::int64_t covered_ms = to_unix_ms - std::max(from_unix_ms, known_since);
  if (history.last_unix_ms() != 0 && covered_ms > 0) figures.set_covered_ms(std::max(covered_ms, covered_ms_min));
  return figures;
}

v1::TypeStats type_activity::compare(const attempt_history& history, std::int64_t period_ms,
                                     std::int64_t now_unix_ms) const {
  const std::int64_t end = now_unix_ms + 1;
  const std::int64_t day_ago = begin_of_period(now_unix_ms, history_ms);
  const std::int64_t oldest = history.next_unix_ms(day_ago).value_or(end);
  const auto& marks = history.versions().all();
  const bool is_deployed = !marks.empty() && marks.back().unix_ms > oldest;
  // The good minutes before a deployment must not dilute the bad ones after it.
  const std::int64_t earliest = is_deployed ? marks.back().unix_ms : day_ago;
  const std::int64_t begin = history.extend_back(begin_of_period(now_unix_ms, period_ms), end, earliest, can_be_judged);
  v1::TypeStats stats;
  *stats.mutable_current() = figures_of(history, begin, end);

  // Against the oldest period, a regression takes a day to become the norm.
  const std::int64_t oldest_end = history.extend_forward(oldest, oldest + period_ms, baseline_runs_min).value_or(begin);
  *stats.mutable_previous() = figures_of(history, std::min(oldest, begin), std::min(oldest_end, begin));
  if (!is_deployed) return stats;

  const std::int64_t mark_before = marks.size() > 1 ? marks[marks.size() - 2].unix_ms : oldest;
  const v1::TypeFigures version_before =
      figures_of(history, history.extend_back(mark_before, earliest, oldest, can_be_judged), earliest);
  const bool hides_slowdown =
      is_slower(stats.current(), stats.previous()) && !is_slower(stats.current(), version_before);
  if (hides_slowdown) return stats;
  *stats.mutable_previous() = version_before;
  stats.set_since_version(marks.back().version);
  return stats;
}

v1::TypeStats type_activity::describe(const attempt_history& history, const v1::GetTypeStatsRequest& request,
                                      std::int64_t now_unix_ms) const {
  const std::int64_t end = now_unix_ms + 1;
  v1::TypeStats stats = compare(history, request.period_ms(), now_unix_ms);
  stats.set_is_failing(history.have_several_failed(stats.current().begin_unix_ms()) &&
                       fails_often(runs_in(stats.current()), stats.current().attempts_failed()));
  stats.set_is_slower(is_slower(stats.current(), stats.previous()));
  stats.set_last_failed_unix_ms(history.last_failed_unix_ms());
  for (const version_marks::mark& one : history.versions().all()) {
    v1::VersionMark& mark = *stats.add_versions();
    mark.set_version(one.version);
    mark.set_first_seen_unix_ms(one.unix_ms);
  }
  if (request.type().empty()) return stats;

  std::int64_t begin = std::min(now_unix_ms - 2 * request.period_ms(), stats.current().begin_unix_ms());
  if (stats.is_slower()) {  // the chart must show the change, so up to half of it is from the baseline
    const std::int64_t baseline_begin = stats.previous().begin_unix_ms();
    const std::int64_t baseline_end = baseline_begin + stats.previous().covered_ms();
    begin = std::min(begin, std::max(baseline_begin, baseline_end - (now_unix_ms - baseline_end)));
  }
  const std::int64_t step_ms = attempt_history::step_ms_of((now_unix_ms - begin) / 2);
  for (std::int64_t from = begin / step_ms * step_ms; from < end; from += step_ms) {
    v1::TypeFigures point = figures_of(history, from, std::min(from + step_ms, end));
    if (point.covered_ms() != 0) *stats.add_series() = std::move(point);
  }
  return stats;
}

std::vector<std::string> type_activity::listed_types(const live_attempts& live) const {
  std::vector<std::string> listed;
  listed.reserve(types_.size());
  for (const auto& [type, history] : types_) listed.push_back(type);
  for (const auto& [type, count] : live.retrying) {
    if (listed.size() < listed_types_max && !types_.contains(type)) listed.push_back(type);
  }
  std::ranges::sort(listed);
  return listed;
}

v1::GetTypeStatsResponse type_activity::read(const v1::GetTypeStatsRequest& request, std::int64_t now_unix_ms,
                                             const live_attempts& live,
                                             const std::function<void()>& between_types) const {
  const attempt_history empty;
  v1::GetTypeStatsResponse response;
  std::int64_t now = std::max(now_unix_ms, last_unix_ms_);
  for (const std::string& type : request.type().empty() ? listed_types(live) : std::vector{request.type()}) {
    const auto tracked = types_.find(type);
    const attempt_history& history = tracked == types_.end() ? empty : tracked->second;
    v1::TypeStats stats = describe(history, request, now);
    stats.set_type(type);
    if (const auto found = live.retrying.find(type); found != live.retrying.end()) stats.set_retrying(found->second);
    if (const auto found = live.started_unix_ms.find(type); found != live.started_unix_ms.end())
      note_hanging(history, found->second, now, stats);
    if (has_attempts(stats.current()) || stats.retrying() != 0 || stats.hanging() != 0)
      *response.add_types() = std::move(stats);
    between_types();
    now = std::max(now, last_unix_ms_);
  }
  response.set_untracked_attempts(untracked_.sum(begin_of_period(now, request.period_ms()), now + 1).started());
  response.set_now_unix_ms(now);
  return response;
}

void type_activity::save(std::ostream& out) const {
  out << first_unix_ms_ << ' ' << last_unix_ms_ << ' ' << types_.size() << '\n';
  for (const auto& [type, history] : types_) history.save(out << std::quoted(type) << ' ');
  untracked_.save(out);
}

bool type_activity::load(std::istream& in) {
  std::size_t count = 0;
  if (!(in >> first_unix_ms_ >> last_unix_ms_ >> count) || count > tracked_types_max) return false;
  for (std::string type; count > 0; --count) {
    if (!(in >> std::quoted(type)) || !types_[type].load(in)) return false;
  }
  return untracked_.load(in);
}

}  // namespace hive::metrics
