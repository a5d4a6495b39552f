#include "http_api/requests/json_pool.hpp"

#include <atomic>
#include <catch2/catch.hpp>
#include <future>
#include <stdexcept>
#include <thread>

namespace hive::gateway {
namespace {

/// Keeps the status of its answer.
class status_exchange final : public http::exchange {
 public:
  void answer(http::answer whole) override { status.set_value(whole.status); }
  void answer_after(std::chrono::milliseconds, http::answer) override {}
  void begin(http::answer) override {}
  bool write(std::string) override { return false; }
  bool write(http::piece_ptr) override { return false; }
  [[nodiscard]] std::size_t waiting_bytes() const override { return 0; }
  void end() override {}
  void cut_off(http::answer) override {}
  void on_gone(std::function<void()>) override {}
  [[nodiscard]] bool is_gone() const override { return false; }
  bool is_local() override { return true; }
  std::optional<uid_t> owner() override { return std::nullopt; }
  result<std::optional<gate::identity>> certificate() override { return std::optional<gate::identity>{}; }

  std::promise<unsigned> status;
};

struct json_pool_fixture {
  using when_full = json_pool::when_full;
  static constexpr std::size_t medium = json_pool::small_bytes_max + 1;
  static constexpr std::size_t large = json_pool::medium_bytes_max + 1;

  json_pool_fixture() = default;
  ~json_pool_fixture() {
    release();
    pool.join();
  }
  json_pool_fixture(const json_pool_fixture&) = delete;
  json_pool_fixture& operator=(const json_pool_fixture&) = delete;

  /// Returns when two jobs of this size occupy both threads of their queue. They run until release().
  void occupy(std::size_t bytes) {
    for (int i = 0; i < 2; ++i) {
      std::promise<void> started;
      auto has_started = started.get_future();
      pool.run(bytes, exchange, when_full::refuse, [this, started = std::move(started)]() mutable {
        started.set_value();
        is_released.wait(false);
      });
      has_started.get();
    }
  }
  void release() {
    is_released = true;
    is_released.notify_all();
  }
  std::thread::id thread_of(std::size_t bytes, when_full policy = when_full::refuse) {
    std::promise<std::thread::id> ran;
    auto thread = ran.get_future();
    pool.run(bytes, exchange, policy, [ran = std::move(ran)]() mutable { ran.set_value(std::this_thread::get_id()); });
    return thread.get();
  }

  std::atomic<bool> is_released{false};
  const std::shared_ptr<status_exchange> exchange = std::make_shared<status_exchange>();
  json_pool pool;
};

}  // namespace

TEST_CASE_METHOD(json_pool_fixture, "only a small job runs on the caller's thread") {
  CHECK(thread_of(json_pool::small_bytes_max) == std::this_thread::get_id());
  CHECK(thread_of(medium) != std::this_thread::get_id());
  CHECK(thread_of(2 * json_pool::large_queue_bytes_max) != std::this_thread::get_id());
}

TEST_CASE_METHOD(json_pool_fixture, "a medium job does not wait for large ones") {
  occupy(large);
  CHECK(thread_of(medium) != std::this_thread::get_id());
}

TEST_CASE_METHOD(json_pool_fixture, "a full queue refuses a read, and still writes the response to a change") {
  occupy(json_pool::large_queue_bytes_max / 2);
  CHECK(thread_of(large, when_full::run_here) == std::this_thread::get_id());
  bool has_run = false;
  pool.run(large, exchange, when_full::refuse, [&has_run] { has_run = true; });
  CHECK(exchange->status.get_future().get() == 429);
  CHECK_FALSE(has_run);
}

TEST_CASE_METHOD(json_pool_fixture, "a job that throws gives its client status 500") {
  pool.run(large, exchange, when_full::refuse, [] { throw std::runtime_error{"broken"}; });
  CHECK(exchange->status.get_future().get() == 500);
}

TEST_CASE_METHOD(json_pool_fixture, "a closed pool drops waiting jobs, and tells whether one still runs") {
  occupy(large);
  std::atomic<int> runs{0};
  pool.run(large, exchange, when_full::refuse, [&runs] { ++runs; });
  CHECK_FALSE(pool.close({}));
  release();
  CHECK(pool.close(std::chrono::minutes{1}));
  pool.join();
  pool.run(large, exchange, when_full::run_here, [&runs] { ++runs; });
  CHECK(runs == 0);
}

}  // namespace hive::gateway
