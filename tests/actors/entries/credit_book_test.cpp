#include "actors/entries/credit_book.hpp"

#include <random>

#include <catch2/catch.hpp>

namespace hive {
namespace {

constexpr auto everybody = [](worker_id) { return true; };
using slots_by_worker = std::map<std::uint64_t, std::uint32_t>;

/// A book beside a core that says what the test wants.
struct book_fixture {
  void open(std::uint64_t worker, std::uint32_t slots, std::uint32_t held, std::uint64_t session = 1,
            std::set<credit_book::lease> stopping = {}) {
    capacities[{worker}] = {slots, held, true};
    book.open({worker}, {session}, std::move(stopping));
  }
  void hold(std::uint64_t worker, std::uint32_t count) {
    capacities[{worker}].held = count;
    book.update({worker});
  }
  [[nodiscard]] slots_by_worker plan(std::uint64_t tasks) const {
    slots_by_worker slots;
    for (const auto& value : book.plan(tasks, everybody)) slots[value.worker.value] += value.slots;
    return slots;
  }

  std::map<worker_id, core::worker_capacity> capacities;
  credit_book book{[this](worker_id worker) { return capacities[worker]; }};
};

}  // namespace

TEST_CASE_METHOD(book_fixture, "tasks are spread over workers instead of filling the first") {
  for (std::uint64_t worker = 1; worker <= 3; ++worker) open(worker, 8, 0);
  CHECK(plan(6) == slots_by_worker{{1, 2}, {2, 2}, {3, 2}});
}

TEST_CASE_METHOD(book_fixture, "the least loaded worker is served first") {
  open(1, 4, 3);
  open(2, 4, 0);
  CHECK(plan(3) == slots_by_worker{{2, 3}});
}

TEST_CASE_METHOD(book_fixture, "among equals the one that was served longest ago comes first") {
  open(1, 1, 0);
  open(2, 1, 0);
  CHECK(plan(1).contains(1));
  hold(1, 1);
  book.note_served({1});
  hold(1, 0);
  CHECK(plan(1).contains(2));
}

TEST_CASE_METHOD(book_fixture, "slots that hung attempts give back are offered only while a heartbeat can list all") {
  const auto health = std::make_shared<worker_health>();
  health->slotless = {{{1}, {1}}, {{2}, {1}}};
  open(1, 4095, 4093, 1, health->slotless);
  CHECK(plan(10).empty());
  book.set_health({1}, {2}, health);  // of another session
  CHECK(plan(10).empty());
  book.set_health({1}, {1}, health);
  CHECK(plan(10) == slots_by_worker{{1, 1}});
}

TEST_CASE_METHOD(book_fixture, "a blocked worker gets no directed offers either") {
  const auto health = std::make_shared<worker_health>();
  health->is_blocked = true;
  open(1, 4, 1);
  book.set_health({1}, {1}, health);
  CHECK_FALSE(book.find_spare({1}));
  book.set_health({1}, {1}, nullptr);
  CHECK(book.find_spare({1})->slots == 3);
}

TEST_CASE_METHOD(book_fixture, "no worker gets more than its credit or than the cap of one offer") {
  open(1, 10, 7);
  open(2, 100, 0);
  CHECK(plan(1000) == slots_by_worker{{1, 3}, {2, credit_book::turn_slots}});
}

TEST_CASE_METHOD(book_fixture,
                 "a worker holds tasks beyond its slots only as far as it asked, and after those with a free slot") {
  open(1, 2, 2);
  open(2, 2, 0);
  book.set_prefetch({1}, {1}, 3);
  CHECK(plan(2) == slots_by_worker{{2, 2}});
  CHECK(plan(10) == slots_by_worker{{1, 3}, {2, 2}});
  book.set_prefetch({1}, {9}, 30);  // of another session: nothing happens
  CHECK(plan(10).at(1) == 3);
  book.set_prefetch({1}, {1}, 0);
  CHECK_FALSE(plan(10).contains(1));
  book.set_prefetch({1}, {1}, 5);
  open(1, 2, 0, 2);  // a new session asks anew
  CHECK(plan(10).at(1) == 2);
}

TEST_CASE_METHOD(book_fixture, "what a worker asks for beyond its slots is undone with a failed batch") {
  open(1, 1, 1);
  book.begin();
  book.set_prefetch({1}, {1}, 4);
  book.rollback();
  book.update_all();
  CHECK(plan(1).empty());
}

TEST_CASE_METHOD(book_fixture, "a slot whose lease ended without its worker's word is free when the worker says so") {
  open(1, 2, 2);
  hold(1, 1);
  book.add_stopping({1}, {{7}, {1}});
  CHECK(plan(2).empty());
  CHECK(book.find({1})->used == 2);
  CHECK(book.find({1})->stopping.size() == 1);
  book.free_stopping({1}, {{7}, {2}});  // another attempt
  CHECK(plan(2).empty());
  book.begin();
  book.free_stopping({1}, {{7}, {1}});
  CHECK(plan(2) == slots_by_worker{{1, 1}});
  book.rollback();
  book.update_all();
  CHECK(plan(2).empty());
  // A new session says what is still at work.
  open(1, 2, 0, 2, {{{7}, {1}}});
  CHECK(plan(2) == slots_by_worker{{1, 1}});
  open(1, 2, 0, 3);
  CHECK(plan(2) == slots_by_worker{{1, 2}});
}

TEST_CASE_METHOD(book_fixture, "draining, unwanted and closed workers get nothing") {
  for (std::uint64_t worker = 1; worker <= 4; ++worker) open(worker, 1, 0);
  capacities[{1}].is_accepting = false;
  book.update({1});
  book.close({2});
  const auto offers = book.plan(10, [](worker_id worker) { return worker.value != 3; });
  REQUIRE(offers.size() == 1);
  CHECK(offers[0] == credit_book::offer{{4}, {1}, 1});
  CHECK(book.is_current({4}, {1}));
  CHECK_FALSE(book.is_current({4}, {2}));
}

TEST_CASE_METHOD(book_fixture, "a failed batch leaves no trace in the book") {
  open(1, 4, 1);
  book.begin();
  hold(1, 4);
  open(2, 4, 0);
  CHECK(book.touched() == std::vector<worker_id>{{1}, {2}});
  book.rollback();
  capacities[{1}].held = 1;
  book.update_all();
  CHECK(book.find({1})->used == 1);
  CHECK_FALSE(book.find({2}));
  CHECK(plan(10) == slots_by_worker{{1, 3}});
}

TEST_CASE_METHOD(book_fixture, "whatever happens, used slots never exceed the credit, and all of it is offered") {
  std::mt19937 random(7);
  for (std::uint64_t worker = 1; worker <= 8; ++worker) open(worker, static_cast<std::uint32_t>(worker % 4 * 3), 0);
  for (int round = 0; round < 5000; ++round) {
    for (const auto& value : book.plan(random() % 5, [&](worker_id) { return random() % 3 != 0; })) {
      hold(value.worker.value, capacities[value.worker].held + value.slots);
      book.note_served(value.worker);
    }
    const std::uint64_t ended = random() % 8 + 1;
    if (capacities[{ended}].held > 0) hold(ended, capacities[{ended}].held - 1);
    slots_by_worker free;
    for (const auto& [worker, capacity] : capacities) {
      REQUIRE(capacity.held <= capacity.slots);
      if (capacity.held < capacity.slots) free[worker.value] = capacity.slots - capacity.held;
    }
    REQUIRE(plan(100) == free);
  }
}

}  // namespace hive
