#include "wire/gate/acceptor/frame_timer.hpp"

#include <chrono>
#include <cstdint>

#include <catch2/catch.hpp>

#include "wire/gate/acceptor/acceptor.hpp"

namespace hive::gate {
namespace {

constexpr int seconds_watched = 3600;

/// The second in which the gate gives up on a frame, or 0 if it is still waiting after an hour.
int second_of_slow_frame(std::uint64_t bytes_per_second, std::uint64_t first_bytes = 0) {
  frame_timer::clock::time_point now{};
  frame_timer timer;
  timer.restart(now);
  timer.credit(first_bytes, now);
  for (int second = 1; second <= seconds_watched; ++second) {
    now += std::chrono::seconds{1};
    timer.credit(bytes_per_second, now);
    if (timer.used(now) >= acceptor_limits{}.frame) return second;
  }
  return 0;
}

TEST_CASE("a frame that arrives at 10 kB/s or faster is never overdue") {
  CHECK(second_of_slow_frame(10'000) == 0);
  CHECK(second_of_slow_frame(1'000'000) == 0);
}

TEST_CASE("a slower frame gets extra time in proportion to its rate") {
  CHECK(second_of_slow_frame(0) == 30);
  CHECK(second_of_slow_frame(1) == 31);
  CHECK(second_of_slow_frame(5'000) == 60);
  CHECK(second_of_slow_frame(9'000) == 300);
}

TEST_CASE("a fast start earns a frame no time for later") { CHECK(second_of_slow_frame(0, 2'000'000) == 30); }

}  // namespace
}  // namespace hive::gate
