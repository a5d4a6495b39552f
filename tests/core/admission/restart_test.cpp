// Nothing is counted beside the tables: a machine that begins anew at any command goes on as one that ran all the time,
// while limits are full, schedules fire, keys conflict and people hold and move tasks. In the end everything drains.
#include <array>
#include <catch2/catch.hpp>
#include <functional>
#include <map>
#include <string>

#include "tests/core/admission/limit_fixture.hpp"
#include "tests/core/model/random_source.hpp"

using namespace hive;
using namespace hive::core;

namespace {

class restarted_life {
 public:
  explicit restarted_life(std::uint64_t seed) : random_(seed) {
    hive_.rules.flush(hive_.tables);
    other_ = hive_.tables;
    set_schedule();
  }

  void act() {
    hive_.now += static_cast<std::int64_t>(random_.below(700));
    switch (random_.below(12)) {
      case 0:
      case 1:
      case 2:
      case 3:
        return restart_after([&] { return hive_.create(any_spec()); });
      case 4:
      case 5:
      case 6:
        return lease(1 + static_cast<std::uint32_t>(random_.below(4)));
      case 7:
        return restart_after([&] { return hive_.apply(any_change()); });
      case 8:
        return fire();
      case 9:
        return restart_after([&] { return hive_.tick(); });
      default:
        return end_one();
    }
  }

  void check() { hive_.check_tables(); }

  /// Nobody holds anything any more, and time passes: all tasks end, and nothing is left that says one waits or runs.
  void drain() {
    for (const std::string name : {"type:analysis", "label:team=web"}) restart_after([&] { return hold(name, false); });
    for (int round = 0; round < 200; ++round) {
      hive_.now += 1'000;
      restart_after([&] { return hive_.tick(); });
      lease(1'000);
      while (!held_.empty()) end_one();
    }
    for (const std::string queue : {"default", "night"})  // without weights nobody's share is remembered
      restart_after([&] { return hive_.set_queue(queue, [](v1::Queue&) {}); });
    for (const auto where : {table::ready, table::lease, table::limit_key, table::fair_key}) {
      INFO(table_names[static_cast<std::size_t>(where)]);
      CHECK(hive_.tables.size(where) == 0);
    }
    CHECK(hive_.rules.startable() == 0);
    check();
  }

 private:
  bool is_one_in(std::uint64_t count) { return random_.is_one_in(count); }
  std::string any_queue() { return is_one_in(2) ? "night" : "default"; }

  /// The other machine knows nothing but its tables when the commands of `act` come.
  void restart_after(const std::function<v1::Outcome()>& act) {
    const std::size_t first = hive_.log.size();
    act();
    hive_.rules.flush(hive_.tables);
    machine again;
    REQUIRE(again.load(other_));
    effects out;
    for (std::size_t i = first; i < hive_.log.size(); ++i) again.apply(hive_.log[i], other_, out);
    again.flush(other_);
    REQUIRE(other_ == hive_.tables);
  }

  v1::TaskSpec any_spec() {
    auto wanted = limit_fixture::spec("analysis", static_cast<std::int32_t>(random_.below(2)));
    wanted.mutable_fairness()->set_key(std::string(1, static_cast<char>('a' + random_.below(4))));
    wanted.mutable_fairness()->set_weight(1 + static_cast<std::uint32_t>(random_.below(3)));
    if (is_one_in(3)) wanted.set_queue("night");
    if (is_one_in(3)) {
      wanted.add_labels()->set_key("team");
      wanted.mutable_labels(0)->set_value("web");
    }
    if (is_one_in(3)) {
      wanted.add_limits()->set_name("x");
      wanted.mutable_limits(0)->set_units(1);
    }
    if (is_one_in(3)) {
      v1::Unique& unique = *wanted.mutable_unique();
      unique.set_key(std::string(1, static_cast<char>('a' + random_.below(3))));
      unique.set_lasting(static_cast<v1::Unique::While>(1 + random_.below(3)));
      unique.set_on_conflict(static_cast<v1::Unique::OnConflict>(1 + random_.below(4)));
      unique.set_for_ms(static_cast<std::int64_t>(random_.below(3) * 1'000));
    }
    return wanted;
  }

  v1::Command any_change() {
    v1::Command command;
    switch (random_.below(6)) {
      case 0: {
        v1::Queue& queue = *command.mutable_set_queue()->mutable_queue();
        queue.set_name(any_queue());
        queue.set_weight(static_cast<std::uint32_t>(random_.below(3)));
        if (is_one_in(3)) queue.set_aging_ms(1'000);
        break;
      }
      case 1:
        command.mutable_hold_tasks()->set_name(is_one_in(2) ? "type:analysis" : "label:team=web");
        command.mutable_hold_tasks()->set_is_held(is_one_in(3));
        break;
      case 2:
        command.mutable_move_task()->set_task_id(make_id(1, 1 + random_.below(40)));
        command.mutable_move_task()->set_queue(any_queue());
        command.mutable_move_task()->set_delay_ms(static_cast<std::int64_t>(random_.below(2) * 500));
        break;
      case 3: {
        v1::BulkChange& change = *command.mutable_start_bulk_change()->mutable_change();
        change.set_action(static_cast<v1::BulkChange::Action>(1 + random_.below(4)));
        change.mutable_filter()->set_type("analysis");
        change.set_rate(static_cast<std::uint32_t>(random_.below(4)));
        if (change.action() == v1::BulkChange::ACTION_MOVE) change.set_priority(2);
        break;
      }
      default: {
        v1::Limit& limit = *command.mutable_set_limit()->mutable_limit();
        limit.set_name("x");
        limit.set_max_running(1 + static_cast<std::uint32_t>(random_.below(4)));
        limit.set_total(static_cast<std::uint32_t>(random_.below(4)));
        break;
      }
    }
    return command;
  }

  v1::Outcome hold(const std::string& name, bool is_held) {
    v1::Command command;
    command.mutable_hold_tasks()->set_name(name);
    command.mutable_hold_tasks()->set_is_held(is_held);
    return hive_.apply(std::move(command));
  }

  void set_schedule() {
    next_ = hive_.now + 1'000;
    v1::Command command;
    v1::SetSchedule& body = *command.mutable_set_schedule();
    body.mutable_spec()->set_name("often");
    body.mutable_spec()->set_every_ms(1'000);
    body.mutable_spec()->set_overlap(static_cast<v1::OverlapPolicy>(1 + random_.below(5)));
    *body.mutable_spec()->mutable_task() = limit_fixture::asking({"x"});
    body.set_next_fire_unix_ms(next_);
    body.set_next_start_unix_ms(next_);
    restart_after([&] {
      const auto made = hive_.apply(command);
      REQUIRE(is_ok(made.status()));
      schedule_ = made.schedule().id();
      return made;
    });
  }
  void fire() {
    if (hive_.now < next_) return;
    v1::Command command;
    v1::FireSchedule& firing = *command.mutable_fire_schedule();
    firing.set_schedule_id(schedule_);
    firing.set_due_unix_ms(next_);
    firing.set_fire_unix_ms(next_);
    next_ += 1'000;
    firing.set_next_fire_unix_ms(next_);
    firing.set_next_start_unix_ms(next_);
    restart_after([&] {
      auto fired = hive_.apply(command);
      INFO(fired.status().message());
      REQUIRE(is_ok(fired.status()));
      return fired;
    });
  }

  void lease(std::uint32_t slots) {
    restart_after([&] { return hive_.offer(hive_.worker, slots); });
    for (const auto& made : hive_.out.assignments) held_[made.message.task_id()] = made.message.attempt();
  }
  void end_one() {
    if (held_.empty()) return;
    const auto one = std::next(held_.begin(), static_cast<std::ptrdiff_t>(random_.below(held_.size())));
    const auto [id, attempt_number] = *one;
    held_.erase(one);
    restart_after([&, task = id, number = attempt_number] {
      return is_one_in(4) ? hive_.fail(hive_.worker, task, number, true) : hive_.complete(hive_.worker, task, number);
    });
  }

  test::random_source random_;
  limit_fixture hive_;
  memory_tables other_;
  std::map<std::uint64_t, std::uint32_t> held_;  // task, attempt
  std::uint64_t schedule_ = 0;
  std::int64_t next_ = 0;
};

}  // namespace

TEST_CASE("a node that begins anew after any command goes on as if it had run all the time, and everything drains") {
  for (std::uint64_t seed = 1; seed <= 40; ++seed) {
    CAPTURE(seed);
    restarted_life life{seed};
    for (int step = 0; step < 150; ++step) {
      life.act();
      if (step % 20 == 0) life.check();
    }
    life.drain();
  }
}
