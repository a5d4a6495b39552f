#pragma once

#include <cstdint>
#include <optional>

namespace hive::core {

/// What the clocks of a machine say at one moment.
struct clock_reading {
  std::int64_t wall_unix_ms = 0;
  std::int64_t steady_ms = 0;  // never goes back, and knows nothing of the wall clock being set; any origin
};

/// The time of the log: what commands are stamped with, and by what timers are due. It goes on with the steady clock
/// from the last command, so that a wall clock that leaps ahead or falls behind neither fires a timer nor stops one.
/// The wall clock is only followed, and only ahead: at once where the log begins or gets a new leader; a millisecond in
/// ten while it is a little ahead; at once again when it has been far ahead for a minute. Pure: readings come from
/// outside. Not thread-safe.
class log_clock {
 public:
  /// From here on a difference is not made up little by little, and is worth a word.
  static constexpr std::int64_t far_ms = 5'000;
  /// So long a wall clock must be far ahead before it is believed.
  static constexpr std::int64_t belief_ms = 60'000;

  /// A command of this time is in the log.
  void observe(std::int64_t time_unix_ms, const clock_reading& at);
  /// The log begins, or its leader does: takes in what the wall clock is ahead. Returns that.
  std::int64_t take_in(const clock_reading& at);
  /// Brings the time up to `at`. Returns what was taken in at once: 0, or more than far_ms.
  std::int64_t advance(const clock_reading& at);

  /// As of the last call of the above. Never goes back.
  [[nodiscard]] std::int64_t now_unix_ms() const { return time_unix_ms_; }
  /// The time at `at` by the steady clock alone.
  [[nodiscard]] std::int64_t extrapolate(std::int64_t steady_ms) const;

 private:
  struct far_ahead {
    std::int64_t since_steady_ms = 0;
    std::int64_t least_ms = 0;  // that it was ahead since then
  };

  void go_on(std::int64_t steady_ms);

  std::int64_t time_unix_ms_ = 0;
  std::int64_t steady_ms_ = 0;   // when it was that
  std::int64_t unspent_ms_ = 0;  // steady time that nothing was made up for yet
  std::optional<far_ahead> far_ahead_;
};

}  // namespace hive::core
