#include "wire/http/job_queue.hpp"

#include <boost/asio/steady_timer.hpp>
#include <catch2/catch.hpp>
#include <chrono>

TEST_CASE("each job for an idle queue makes run_one return exactly once") {
  boost::asio::io_context io{1};
  hive::http::job_queue jobs{io};
  bool has_timed_out = false;
  boost::asio::steady_timer timeout{io, std::chrono::seconds{60}};
  timeout.async_wait([&](const boost::system::error_code&) { has_timed_out = true; });
  REQUIRE(jobs.run() == 0);
  for (int round = 0; round < 3; ++round) {
    jobs.post([] {});
    REQUIRE(io.run_one() == 1);
    REQUIRE_FALSE(has_timed_out);
    CHECK(jobs.run() == 1);
    CHECK(io.poll_one() == 0);  // otherwise an idle server would spin
  }
}
