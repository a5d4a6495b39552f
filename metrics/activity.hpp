#pragma once

#include <array>
#include <chrono>
#include <cstdint>
#include <deque>
#include <iosfwd>
#include <mutex>
#include <string>

#include "hive/v1/api.pb.h"
#include "metrics/duration_counts.hpp"
#include "metrics/type_activity.hpp"

namespace hive::metrics {

/// What tasks did recently, in memory, for people who have no Prometheus. It keeps 180 periods each of 5 seconds,
/// 30 seconds and 10 minutes. An event is counted once, and the counts join the three series every 5 seconds.
/// Thread-safe.
class activity {
 public:
  static constexpr std::chrono::milliseconds period{5'000};
  static constexpr std::size_t periods_max = 180;

  /// Whether periods of this length are kept.
  static bool has_period(std::chrono::milliseconds length);

  void add(const v1::Event& event);
  /// The newest `count` periods of this length, up to the one at `now_unix_ms`. Those in which nothing happened are
  /// included, except before the first event.
  void read(std::size_t count, std::int64_t now_unix_ms, google::protobuf::RepeatedPtrField<v1::ActivityPeriod>& to,
            std::chrono::milliseconds length = period);
  /// See type_activity::read(). Events wait for the sums of one type at a time.
  v1::GetTypeStatsResponse read_types(const v1::GetTypeStatsRequest& request, std::int64_t now_unix_ms,
                                      const live_attempts& live);

  /// The whole history as text; empty before the first event.
  std::string save();
  /// Takes the history from the text of save(). Returns false, and changes nothing, if the text has another form or
  /// has periods that begin after `latest_unix_ms`. Call it before the first event.
  bool load(const std::string& text, std::int64_t latest_unix_ms);
  /// Grows with every event that is counted.
  std::uint64_t changes();

 private:
  static constexpr std::array<std::int64_t, 3> lengths_ms{5'000, 30'000, 600'000};
  static constexpr std::size_t buckets = duration_buckets;
  using histogram = std::array<std::uint64_t, buckets>;

  struct series {
    /// Adds counts to the period of their time, which becomes the newest.
    void add(const v1::ActivityPeriod& counts, const histogram& new_waits, std::int64_t length_ms);
    [[nodiscard]] std::uint64_t wait_of(std::uint64_t percent) const;
    void save(std::ostream& out) const;
    bool load(std::istream& in, std::int64_t length_ms, std::int64_t now_unix_ms);

    std::deque<v1::ActivityPeriod> periods;
    histogram waits{};  // of the newest period
  };

  struct log_position {
    std::uint64_t seq = 0;
    std::int64_t unix_ms = 0;
  };

  void add_task(const v1::TaskEvent& event);
  /// Begins the period of this time, unless a later one has begun.
  void move_to(std::int64_t unix_ms);
  /// Moves the pending counts to all series.
  void flush();

  std::mutex mutex_;
  bool has_begun_ = false;
  std::uint64_t changes_ = 0;
  v1::ActivityPeriod pending_;
  histogram pending_waits_{};
  std::array<series, lengths_ms.size()> series_;
  type_activity types_;
  log_position counted_;  // the newest event so far
  log_position loaded_;   // the newest event in the text of load()
};

}  // namespace hive::metrics
