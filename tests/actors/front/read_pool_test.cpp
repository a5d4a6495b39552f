#include "actors/front/read_pool.hpp"

#include <atomic>
#include <future>
#include <map>
#include <stdexcept>

#include "tests/actors/fixture.hpp"

namespace hive {
namespace {

/// A node with one thread a pool, whose reads wait until they are let go.
struct pool_fixture : test::node_fixture {
  pool_fixture() {
    context->reader_threads = 1;
    start();
    store.on_read([this, own = std::this_thread::get_id()] {
      if (std::this_thread::get_id() == own) return;
      std::call_once(is_first, [this] { begun.set_value(); });
      is_let_go.wait();
      if (throws) throw std::runtime_error("thrown by the test");
    });
  }

  auto search() {
    v1::ListTasksRequest request;
    request.set_title_contains("task");
    auto pending = asker->request(tasks(), caf::infinite, request);
    settle();
    return pending;
  }
  std::size_t waiting(const std::string& mailbox) {
    const auto all = context->mailboxes.depths();
    return std::map<std::string, std::size_t>(all.begin(), all.end()).at(mailbox);
  }
  template <class Pending>
  static std::string answer_of(Pending&& pending) {
    std::string found;
    pending.receive([&](const v1::ListTasksResponse& page) { found = std::to_string(page.tasks_size()) + " tasks"; },
                    [&](const caf::error& failure) { found = to_string(to_error(failure).code); });
    return found;
  }

  caf::scoped_actor asker{system, true};
  std::once_flag is_first;
  std::promise<void> begun;
  std::promise<void> let_go;
  std::future<void> is_let_go = let_go.get_future();
  std::atomic<bool> throws = false;
};

}  // namespace

TEST_CASE_METHOD(pool_fixture, "searches wait up to their limit, while tasks are created") {
  std::vector pending{search()};
  begun.get_future().wait();
  for (std::size_t i = 0; i < searches_waiting_max; ++i) pending.push_back(search());
  CHECK(answer_of(search()) == "resource_exhausted");
  CHECK(waiting("task_manager_searches") == searches_waiting_max);
  create(2);
  let_go.set_value();
  for (auto& one : pending) CHECK(answer_of(one) == "2 tasks");
  CHECK(waiting("task_manager_searches") == 0);
}

TEST_CASE_METHOD(pool_fixture, "what a read throws is its answer, and its thread goes on") {
  let_go.set_value();
  throws = true;
  CHECK(answer_of(search()) == "internal");
  throws = false;
  CHECK(answer_of(search()) == "0 tasks");
}

}  // namespace hive
