#include "base/adaptive_poll.hpp"

#include <catch2/catch.hpp>

TEST_CASE("a thread polls only if its process allows it") {
  using hive::adaptive_poll;
  const auto polls_in_steady_work = [] {
    adaptive_poll polling;
    const auto now = adaptive_poll::clock::now();
    for (int i = 0; i < 100; ++i) polling.note_work(now);
    return polling.is_polling(now);
  };
  CHECK_FALSE(polls_in_steady_work());
  adaptive_poll::allow_in_process(true);
  CHECK(polls_in_steady_work());
  adaptive_poll::allow_in_process(false);
  CHECK_FALSE(polls_in_steady_work());
}

TEST_CASE("the time that work takes does not count as a gap") {
  using hive::adaptive_poll;
  adaptive_poll polling{true};
  auto now = adaptive_poll::clock::now();
  for (int i = 0; i < 100; ++i) {
    const auto arrived_at = now + adaptive_poll::window / 2;
    polling.note_work(arrived_at, now = arrived_at + 5 * adaptive_poll::window);
  }
  CHECK(polling.is_polling(now + adaptive_poll::window / 2));
}

TEST_CASE("a thread polls only during a steady stream of work, and stops one window after it") {
  using hive::adaptive_poll;
  adaptive_poll polling{true};
  auto now = adaptive_poll::clock::now();
  for (int i = 0; i < 100; ++i) {
    polling.note_work(now += adaptive_poll::window);
    REQUIRE_FALSE(polling.is_polling(now));
  }
  for (int i = 0; i < 8; ++i) {
    CHECK_FALSE(polling.is_polling(now));
    polling.note_work(now += adaptive_poll::window / 2);
  }
  CHECK(polling.is_polling(now + adaptive_poll::window / 2));
  CHECK_FALSE(polling.is_polling(now + adaptive_poll::window));

  // After a long stream, the third late piece of work in a row ends the polling.
  for (int i = 0; i < 100; ++i) polling.note_work(now += adaptive_poll::window / 2);
  for (const bool goes_on : {true, true, false}) {
    polling.note_work(now += adaptive_poll::window);
    CHECK(polling.is_polling(now) == goes_on);
  }
}

TEST_CASE("polling pauses while another thread wants the core, for longer each time") {
  using hive::adaptive_poll;
  adaptive_poll polling{true};
  auto now = adaptive_poll::clock::now();
  // Lets steady work arrive after a yield of this length, and returns the milliseconds until the thread polls again.
  const auto pause_after = [&](std::chrono::microseconds yield) {
    polling.note_yield(now, now + yield);
    const auto start = now += yield;
    polling.note_work(now);
    while (!polling.is_polling(now)) polling.note_work(now += std::chrono::microseconds{100});
    return std::chrono::duration_cast<std::chrono::milliseconds>(now - start).count();
  };
  CHECK(pause_after(adaptive_poll::yield_max) == 0);
  constexpr std::chrono::milliseconds time_slice{3};
  for (const int pause_ms : {10, 20, 40, 80, 160, 320, 640, 1'000, 1'000}) CHECK(pause_after(time_slice) == pause_ms);
  now += adaptive_poll::pause_max;
  CHECK(pause_after(time_slice) == 10);
}
