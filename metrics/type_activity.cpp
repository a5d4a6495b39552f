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
/// Leaves room for types that have no history, but tasks that wait for a retry.
constexpr std::size_t listed_types_max = 2 * names::types_max;

// docs/operate/monitoring.md states these thresholds.
constexpr std::uint64_t judged_attempts_min = 5;
constexpr std::uint64_t baseline_runs_min = 10;
constexpr std::uint64_t all_failed_attempts_min = 3;
constexpr std::uint64_t failing_percent_min = 20;
constexpr std::int64_t slower_factor_min = 3;
constexpr std::int64_t slower_ms_min = 100;

std::uint64_t runs_in(const v1::TypeFigures& figures) { return figures.attempts_ended() - figures.attempts_failed(); }

bool fails_often(std::uint64_t runs, std::uint64_t failed) {
  if (runs == 0) return failed >= all_failed_attempts_min;
  return failed >= judged_attempts_min && failed * 100 >= (runs + failed) * failing_percent_min;
}

bool can_be_judged(std::uint64_t runs, std::uint64_t failed) {
  return runs >= judged_attempts_min || fails_often(runs, failed);
}

bool is_slower(const v1::TypeFigures& current, const v1::TypeFigures& previous) {
  if (std::min(runs_in(current), runs_in(previous)) < judged_attempts_min) return false;
  const std::int64_t before_ms = previous.run_p50_ms();
  return current.run_p50_ms() >= std::max(before_ms * slower_factor_min, before_ms + slower_ms_min);
}

bool has_attempts(const v1::TypeFigures& figures) { return figures.started() != 0 || figures.attempts_ended() != 0; }

/// Rounded down to a step of the history.
std::int64_t begin_of_period(std::int64_t end_unix_ms, std::int64_t period_ms) {
  const std::int64_t step_ms = attempt_history::step_ms_of(period_ms);
  return (end_unix_ms - period_ms) / step_ms * step_ms;
}

/// The times, in Unix milliseconds, that divide a type's history. The current period ends now.
struct compared_periods {
  std::int64_t baseline_begin = 0;
  std::int64_t baseline_end = 0;
  std::int64_t current_begin = 0;
  bool is_split_by_version = false;
};

/// The baseline is the oldest part of the history, so that a regression takes a day to become the norm. Neither period
/// crosses the newest deployment, or the good minutes before it would dilute the bad ones after it.
compared_periods choose_periods(const attempt_history& history, std::int64_t period_ms, std::int64_t now_unix_ms) {
  const std::int64_t day_ago = begin_of_period(now_unix_ms, history_ms);
  const std::int64_t asked = begin_of_period(now_unix_ms, period_ms);
  const std::int64_t oldest = history.next_unix_ms(day_ago).value_or(asked);
  if (const auto deployed = history.deployed_unix_ms(); deployed && *deployed > oldest)
    return {oldest, *deployed, history.extend_back(asked, *deployed, can_be_judged), true};
  const std::int64_t current = history.extend_back(asked, day_ago, can_be_judged);
  const std::int64_t end = history.extend_forward(oldest, oldest + period_ms, baseline_runs_min).value_or(current);
  return {std::min(oldest, current), std::min(end, current), current, false};
}

}  // namespace

void type_activity::add(const v1::TaskEvent& event, std::int64_t unix_ms) {
  if (first_unix_ms_ == 0) first_unix_ms_ = unix_ms;
  last_unix_ms_ = std::max(last_unix_ms_, unix_ms);  // under overload, events can overtake each other
  if (event.has_ran_ms() || event.is_attempt_failed() || std::string_view{event.name()} == "task.leased")
    history_of(event.type()).add(event, last_unix_ms_);
}

attempt_history& type_activity::history_of(const std::string& type) {
  if (const auto found = types_.find(type); found != types_.end()) return found->second;
  if (types_.size() < names::types_max) return types_[type];
  if (last_unix_ms_ < full_until_unix_ms_) return untracked_;
  const auto idlest = std::ranges::min_element(types_, {}, [](const auto& one) { return one.second.last_unix_ms(); });
  full_until_unix_ms_ = idlest->second.last_unix_ms() + evicted_idle_ms;
  if (last_unix_ms_ < full_until_unix_ms_) return untracked_;
  types_.erase(idlest);
  return types_[type];
}

v1::TypeFigures type_activity::figures_of(const attempt_history& history, std::int64_t from_unix_ms,
                                          std::int64_t to_unix_ms) const {
  v1::TypeFigures figures = history.sum(from_unix_ms, to_unix_ms);
  const std::int64_t covered_ms = to_unix_ms - std::max(from_unix_ms, first_unix_ms_);
  if (history.last_unix_ms() != 0 && covered_ms > 0) figures.set_covered_ms(std::max(covered_ms, covered_ms_min));
  return figures;
}

v1::TypeStats type_activity::describe(const attempt_history& history, const v1::GetTypeStatsRequest& request,
                                      std::int64_t now_unix_ms) const {
  const std::int64_t end = now_unix_ms + 1;
  const compared_periods periods = choose_periods(history, request.period_ms(), now_unix_ms);
  v1::TypeStats stats;
  *stats.mutable_current() = figures_of(history, periods.current_begin, end);
  *stats.mutable_previous() = figures_of(history, periods.baseline_begin, periods.baseline_end);
  stats.set_is_failing(fails_often(runs_in(stats.current()), stats.current().attempts_failed()));
  stats.set_is_slower(is_slower(stats.current(), stats.previous()));
  if (periods.is_split_by_version) stats.set_since_version(history.versions().all().back().version);
  for (const version_marks::mark& one : history.versions().all()) {
    v1::VersionMark& mark = *stats.add_versions();
    mark.set_version(one.version);
    mark.set_first_seen_unix_ms(one.unix_ms);
  }
  if (request.type().empty()) return stats;

  std::int64_t begin = std::min(now_unix_ms - 2 * request.period_ms(), periods.current_begin);
  if (stats.is_slower()) {  // the chart must show the change, so up to half of it is from the baseline
    const std::int64_t since_ms = now_unix_ms - periods.baseline_end;
    begin = std::min(begin, std::max(periods.baseline_begin, periods.baseline_end - since_ms));
  }
  const std::int64_t step_ms = attempt_history::step_ms_of((now_unix_ms - begin) / 2);
  for (std::int64_t from = begin / step_ms * step_ms; from < end; from += step_ms) {
    v1::TypeFigures point = figures_of(history, from, std::min(from + step_ms, end));
    if (point.covered_ms() != 0) *stats.add_series() = std::move(point);
  }
  return stats;
}

v1::GetTypeStatsResponse type_activity::read(const v1::GetTypeStatsRequest& request, std::int64_t now_unix_ms,
                                             const std::map<std::string, std::uint64_t>& retrying) const {
  const std::int64_t now = std::max(now_unix_ms, last_unix_ms_);
  std::map<std::string, v1::TypeStats> listed;
  const auto list = [&](const std::string& type, const attempt_history& history) {
    const bool is_wanted = request.type().empty() || request.type() == type;
    if (!is_wanted || listed.size() == listed_types_max) return;
    v1::TypeStats stats = describe(history, request, now);
    stats.set_type(type);
    if (const auto found = retrying.find(type); found != retrying.end()) stats.set_retrying(found->second);
    if (has_attempts(stats.current()) || stats.retrying() != 0) listed.emplace(type, std::move(stats));
  };
  for (const auto& [type, history] : types_) list(type, history);
  for (const auto& [type, count] : retrying) {
    if (!types_.contains(type)) list(type, attempt_history{});
  }
  v1::GetTypeStatsResponse response;
  for (auto& [type, stats] : listed) *response.add_types() = std::move(stats);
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
  if (!(in >> first_unix_ms_ >> last_unix_ms_ >> count) || count > names::types_max) return false;
  for (std::string type; count > 0; --count) {
    if (!(in >> std::quoted(type)) || !types_[type].load(in)) return false;
  }
  return untracked_.load(in);
}

}  // namespace hive::metrics
