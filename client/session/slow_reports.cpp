#include "client/session/slow_reports.hpp"

#include <algorithm>
#include <string>

#include "wire/messages/large_frames.hpp"
#include "wire/messages/report_advice.hpp"

namespace hive {

bool is_too_slow_for_link(std::size_t bytes, std::chrono::steady_clock::duration elapsed, int losses) {
  using std::chrono::milliseconds;
  // A frozen node or a dead link is noticed sooner than this, whatever the size.
  constexpr milliseconds elapsed_min{5'000};
  // The node gives up on a frame that arrives too slowly after 30 s at the earliest.
  constexpr milliseconds frame_time{29'000};
  constexpr std::size_t bytes_min = 16U << 10U;
  // A link that passes data in rare bursts looks dead for a moment, but does so every time.
  constexpr milliseconds silence_min{1'500};
  constexpr int losses_by_chance_max = 4;
  if (bytes < bytes_min) return false;
  if (losses > losses_by_chance_max) return elapsed >= silence_min;
  return elapsed >= std::clamp(slowest_transfer_time(bytes), elapsed_min, frame_time);
}

v1::TaskResultItem too_slow_refusal(const v1::TaskReport& report) {
  v1::TaskResultItem item;
  item.mutable_status()->set_code(v1::ERROR_CODE_INVALID_ARGUMENT);
  item.mutable_status()->set_message("the worker's link is too slow to send " + std::to_string(report.ByteSizeLong()) +
                                     " bytes within the node's time limit");
  add_advice(outline_of(report), item);
  item.mutable_advice()->set_is_retryable(true);  // another worker may have a faster link
  return item;
}

}  // namespace hive
