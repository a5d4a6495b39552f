#pragma once

#include <array>
#include <cstdint>
#include <iosfwd>
#include <optional>
#include <vector>

#include "hive/v1/api.pb.h"
#include "metrics/duration_counts.hpp"
#include "metrics/version_marks.hpp"

namespace hive::metrics {

/// The attempts of one task type in one period.
struct attempt_sample {
  v1::TypeFigures figures;
  duration_counts runs;
  duration_counts waits;
};

/// The attempts of one task type in the last day. They are counted in spans of 5 seconds, which merge into longer ones
/// as they age. Idle times take no memory.
class attempt_history {
 public:
  static constexpr std::int64_t period_ms_max = 43'200'000;

  /// Whether so many attempts that did not fail, and so many that did, are enough to judge a period.
  using sample_test = bool (*)(std::uint64_t runs, std::uint64_t failed);

  /// The resolution at which the last two periods of this length are kept.
  static std::int64_t step_ms_of(std::int64_t period_ms);

  /// Counts an event that begins or ends an attempt, or reports a failed try. `unix_ms` must not go back.
  void add(const v1::TaskEvent& event, std::int64_t unix_ms);

  /// The counts and percentiles of the spans that begin in [from, to).
  [[nodiscard]] attempt_sample sum(std::int64_t from_unix_ms, std::int64_t to_unix_ms) const;
  /// Moves the start of [from, to) back until `is_enough`, but not beyond `limit`. Failures count only once
  /// have_several_failed().
  [[nodiscard]] std::int64_t extend_back(std::int64_t from_unix_ms, std::int64_t to_unix_ms, std::int64_t limit_unix_ms,
                                         sample_test is_enough) const;
  /// Moves the end of [from, to) forward to the start of a span, so that the period has `runs_min` run times. Not set
  /// if that takes all spans.
  [[nodiscard]] std::optional<std::int64_t> extend_forward(std::int64_t from_unix_ms, std::int64_t to_unix_ms,
                                                           std::uint64_t runs_min) const;
  /// When the first span from this time on began.
  [[nodiscard]] std::optional<std::int64_t> next_unix_ms(std::int64_t from_unix_ms) const;
  /// When the newest span began; 0 if there is none.
  [[nodiscard]] std::int64_t last_unix_ms() const { return spans_.empty() ? 0 : spans_.back().begin_unix_ms; }
  /// 0 if no attempt has failed.
  [[nodiscard]] std::int64_t last_failed_unix_ms() const { return failed_tasks_.front().unix_ms; }
  /// Whether at least three different tasks have failed an attempt from this time on.
  [[nodiscard]] bool have_several_failed(std::int64_t from_unix_ms) const {
    return failed_tasks_.back().unix_ms >= from_unix_ms;
  }
  /// The longest time without an attempt, from this time until the newest span. In old spans, it is too low by up to
  /// their length.
  [[nodiscard]] std::int64_t longest_pause_ms(std::int64_t from_unix_ms) const;
  [[nodiscard]] const version_marks& versions() const { return versions_; }

  void save(std::ostream& out) const;
  /// Reads what save() wrote. False if the text has another form.
  bool load(std::istream& in);

 private:
  struct span {
    void add(const span& other);

    std::int64_t begin_unix_ms = 0;  // of its first event
    std::uint64_t completed = 0;
    std::uint64_t failed = 0;
    duration_counts waits;  // of the attempts that began
    duration_counts runs;   // of the attempts that ended without failing
  };

  struct failed_task {
    std::uint64_t id = 0;
    std::int64_t unix_ms = 0;  // of its latest failure
  };

  void note_failure(failed_task task);
  [[nodiscard]] std::vector<span>::const_iterator first_from(std::int64_t unix_ms) const;
  void merge_old_spans(std::int64_t now_unix_ms);

  std::vector<span> spans_;  // oldest first
  version_marks versions_;
  std::array<failed_task, 3> failed_tasks_{};  // the different tasks that failed last, newest first
};

}  // namespace hive::metrics
