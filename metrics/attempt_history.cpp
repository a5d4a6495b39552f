#include "metrics/attempt_history.hpp"

#include <algorithm>
#include <array>
#include <istream>
#include <iterator>
#include <ostream>
#include <utility>

namespace hive::metrics {
namespace {

struct resolution {
  std::int64_t period_ms_max;
  std::int64_t step_ms;  // a multiple of the one before
};
constexpr std::array<resolution, 4> resolutions{
    {{300'000, 5'000}, {900'000, 30'000}, {3'600'000, 120'000}, {attempt_history::period_ms_max, 600'000}}};

/// The finest step that a read can still need at this age; 0 if no read can. A read has two periods, and each begins up
/// to a step early.
std::int64_t step_ms_at_age(std::int64_t age_ms) {
  for (const resolution& one : resolutions) {
    if (age_ms <= 2 * (one.period_ms_max + one.step_ms)) return one.step_ms;
  }
  return 0;
}

}  // namespace

std::int64_t attempt_history::step_ms_of(std::int64_t period_ms) {
  for (const resolution& one : resolutions) {
    if (period_ms <= one.period_ms_max) return one.step_ms;
  }
  return resolutions.back().step_ms;
}

void attempt_history::span::add(const span& other) {
  completed += other.completed;
  failed += other.failed;
  waits.add(other.waits);
  runs.add(other.runs);
}

void attempt_history::add(const v1::TaskEvent& event, std::int64_t unix_ms) {
  constexpr std::int64_t step_ms = resolutions.front().step_ms;
  const bool is_start = !event.has_ran_ms() && !event.is_attempt_failed();
  const bool is_deployment =
      is_start && versions_.note_attempt(event.worker_version(), worker_id{event.worker_id()}, unix_ms);
  if (spans_.empty() || is_deployment || unix_ms / step_ms != last_unix_ms() / step_ms) {
    merge_old_spans(unix_ms);
    spans_.emplace_back().begin_unix_ms = unix_ms;
  }
  span& newest = spans_.back();
  if (is_start) {
    newest.waits.add(event.wait_ms());
  } else if (event.is_attempt_failed()) {
    ++newest.failed;
    note_failure({event.task_id(), unix_ms});
  } else {
    newest.runs.add(event.ran_ms());
    if (event.state() == v1::TASK_STATE_COMPLETED) ++newest.completed;
  }
}

void attempt_history::note_failure(failed_task task) {
  const std::uint64_t id = task.id;
  for (failed_task& one : failed_tasks_) {  // moves the others back, up to this task's earlier place
    std::swap(one, task);
    if (task.id == id) return;
  }
}

std::int64_t attempt_history::longest_pause_ms(std::int64_t from_unix_ms) const {
  std::int64_t longest_ms = 0;
  std::int64_t idle_since = from_unix_ms;
  for (auto one = first_from(from_unix_ms); one != spans_.end(); ++one) {
    longest_ms = std::max(longest_ms, one->begin_unix_ms - idle_since);
    const std::int64_t step_ms = step_ms_of((last_unix_ms() - one->begin_unix_ms) / 2);
    idle_since = (one->begin_unix_ms / step_ms + 1) * step_ms;
  }
  return longest_ms;
}

void attempt_history::merge_old_spans(std::int64_t now_unix_ms) {
  const auto next_mark = [this](const span& one) {
    return std::ranges::upper_bound(versions_.all(), one.begin_unix_ms, {}, &version_marks::mark::unix_ms);
  };
  std::vector<span> kept;
  kept.reserve(spans_.size() + 1);
  for (span& one : spans_) {
    const std::int64_t step_ms = step_ms_at_age(now_unix_ms - one.begin_unix_ms);
    if (step_ms == 0) continue;
    const bool shares_step = !kept.empty() && kept.back().begin_unix_ms / step_ms == one.begin_unix_ms / step_ms;
    if (shares_step && next_mark(kept.back()) == next_mark(one)) {
      kept.back().add(one);
    } else {
      kept.push_back(std::move(one));
    }
  }
  spans_ = std::move(kept);
}

std::vector<attempt_history::span>::const_iterator attempt_history::first_from(std::int64_t unix_ms) const {
  return std::ranges::lower_bound(spans_, unix_ms, {}, &span::begin_unix_ms);
}

std::optional<std::int64_t> attempt_history::next_unix_ms(std::int64_t from_unix_ms) const {
  const auto first = first_from(from_unix_ms);
  return first == spans_.end() ? std::nullopt : std::optional{first->begin_unix_ms};
}

std::int64_t attempt_history::extend_back(std::int64_t from_unix_ms, std::int64_t to_unix_ms,
                                          std::int64_t limit_unix_ms, sample_test is_enough) const {
  std::int64_t begin = std::max(from_unix_ms, limit_unix_ms);
  std::uint64_t runs = 0;
  std::uint64_t failed = 0;
  const auto last = std::make_reverse_iterator(first_from(to_unix_ms));
  for (auto one = last; one != spans_.rend() && one->begin_unix_ms >= limit_unix_ms; ++one) {
    if (one->begin_unix_ms < begin && is_enough(runs, have_several_failed(begin) ? failed : 0)) break;
    begin = std::min(begin, one->begin_unix_ms);
    runs += one->runs.total();
    failed += one->failed;
  }
  return begin;
}

std::optional<std::int64_t> attempt_history::extend_forward(std::int64_t from_unix_ms, std::int64_t to_unix_ms,
                                                            std::uint64_t runs_min) const {
  std::uint64_t runs = 0;
  for (auto one = first_from(from_unix_ms); one != spans_.end(); ++one) {
    if (one->begin_unix_ms >= to_unix_ms && runs >= runs_min) return one->begin_unix_ms;
    runs += one->runs.total();
  }
  return std::nullopt;
}

attempt_sample attempt_history::sum(std::int64_t from_unix_ms, std::int64_t to_unix_ms) const {
  span all;
  for (auto one = first_from(from_unix_ms); one != spans_.end() && one->begin_unix_ms < to_unix_ms; ++one)
    all.add(*one);
  v1::TypeFigures figures;
  figures.set_begin_unix_ms(from_unix_ms);
  figures.set_started(all.waits.total());
  figures.set_completed(all.completed);
  figures.set_attempts_ended(all.runs.total() + all.failed);
  figures.set_attempts_failed(all.failed);
  figures.set_wait_p50_ms(all.waits.percentile_ms(50));
  figures.set_wait_p95_ms(all.waits.percentile_ms(95));
  figures.set_run_p50_ms(all.runs.percentile_ms(50));
  figures.set_run_p95_ms(all.runs.percentile_ms(95));
  return {std::move(figures), std::move(all.runs), std::move(all.waits)};
}

void attempt_history::save(std::ostream& out) const {
  versions_.save(out);
  for (const failed_task& one : failed_tasks_) out << one.id << ' ' << one.unix_ms << ' ';
  out << spans_.size() << '\n';
  for (const span& one : spans_) {
    out << one.begin_unix_ms << ' ' << one.completed << ' ' << one.failed;
    one.waits.save(out);
    one.runs.save(out);
    out << '\n';
  }
}

bool attempt_history::load(std::istream& in) {
  std::size_t count = 0;
  if (!versions_.load(in)) return false;
  for (failed_task& one : failed_tasks_) in >> one.id >> one.unix_ms;
  if (!(in >> count)) return false;
  for (; count > 0; --count) {
    span one;
    in >> one.begin_unix_ms >> one.completed >> one.failed;
    if (!one.waits.load(in) || !one.runs.load(in) || one.begin_unix_ms < last_unix_ms()) return false;
    spans_.push_back(std::move(one));
  }
  return true;
}

}  // namespace hive::metrics
