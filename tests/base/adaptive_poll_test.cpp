#include "base/adaptive_poll.hpp"

#include <catch2/catch.hpp>

TEST_CASE("a thread polls only during a steady stream of work, and stops one window after it") {
  using hive::adaptive_poll;
  adaptive_poll polling;
  auto now = adaptive_poll::clock::now();
  for (int i = 0; i < 100; ++i) {
    polling.note_work(now += adaptive_poll::window);
    REQUIRE_FALSE(polling.keep_polling(now));
  }
  for (int i = 0; i < 8; ++i) {
    CHECK_FALSE(polling.keep_polling(now));
    polling.note_work(now += adaptive_poll::window / 2);
  }
  CHECK(polling.keep_polling(now + adaptive_poll::window / 2));
  CHECK_FALSE(polling.keep_polling(now + adaptive_poll::window));

  polling.note_work(now += adaptive_poll::window);
  CHECK_FALSE(polling.keep_polling(now));
}
