#pragma once

#include <cstddef>
#include <cstdint>
#include <iterator>
#include <map>
#include <string>
#include <utility>
#include <vector>

#include "core/tables/content_hash.hpp"
#include "tests/core/model/random_source.hpp"
#include "tests/core/resources/resource_fixture.hpp"
#include "tests/core/sharing/busy_fixture.hpp"

namespace hive::core {

/// Random commands over enough queues and task types that limit keys shelve their lines, and fair queues get an index.
/// The seed decides which features a history mixes. Recorded digests depend on every draw.
class crowded_history {
 public:
  explicit crowded_history(std::uint64_t seed) : random_(seed) {
    queue_count_ = seed % 3 == 0 ? 1 : seed % 3 == 1 ? 24 : 4;
    type_count_ = seed % 3 == 1 ? 2 : 14;
    has_fairness_ = seed % 3 == 0 || random_.is_one_in(2);
    has_weights_ = random_.is_one_in(2);
    has_aging_ = random_.is_one_in(3);
    has_second_limit_ = random_.is_one_in(2);
    has_requests_ = random_.is_one_in(4);
    register_workers();
    hive.set_limit("x", 3, 0, 2'000);
    hive.set("y", 2);
    for (int i = 0; i < 80; ++i) hive.create(any_task());
  }

  void act() {
    hive.now += below(300);
    const std::uint32_t choice = below(20);
    if (choice < 6) {
      hive.create(any_task());
    } else if (choice < 8) {
      change_settings();
    } else if (choice < 9) {
      hive.tick();
    } else if (choice < 14) {
      lease();
    } else {
      end_one();
    }
  }

  /// Of every task that was leased, in order. With one limit, also of what the leader reads to plan its offers.
  [[nodiscard]] std::uint64_t digest() const { return digest_.value(); }
  [[nodiscard]] std::uint64_t lease_count() const { return lease_count_; }

  busy_fixture hive;

 private:
  std::uint32_t below(std::uint32_t count) { return static_cast<std::uint32_t>(random_.below(count)); }
  std::string any(const std::string& prefix, std::uint32_t count) { return prefix + std::to_string(below(count)); }

  /// One for everything, one with resources, one for half of the queues and types, and one for a single type.
  void register_workers() {
    v1::WorkerSpec half = machine_fixture::worker_spec("half");
    for (std::uint32_t i = 0; i < queue_count_; i += 2) half.add_queues("q" + std::to_string(i));
    for (std::uint32_t i = 0; i < type_count_; i += 2) half.add_task_types("t" + std::to_string(i));
    v1::WorkerSpec narrow = machine_fixture::worker_spec("narrow");
    narrow.add_queues("q0");
    narrow.add_task_types("t1");
    workers_ = {hive.worker};
    for (const v1::WorkerSpec& spec : {resource_fixture::with_pools({{"cpu", "3"}}, "pools"), half, narrow})
      workers_.push_back(hive.register_worker(spec).worker());
  }

  v1::TaskSpec any_task() {
    v1::TaskSpec wanted = busy_fixture::job(any("tenant", 3));
    wanted.set_type(any("t", type_count_));
    wanted.set_queue(any("q", queue_count_));
    wanted.set_priority(random_.is_one_in(8) ? 1 : 0);
    if (has_fairness_ && !random_.is_one_in(5)) wanted = busy_fixture::keyed(wanted, 1 + below(2));
    if (below(10) < (queue_count_ == 1 ? 4U : 9U)) {
      const std::uint32_t units = random_.is_one_in(6) ? 2 : 1;
      wanted = busy_fixture::limited(wanted, "x", units, random_.is_one_in(6) ? "other" : "");
    }
    if (has_second_limit_ && random_.is_one_in(3)) wanted = busy_fixture::limited(wanted, "y");
    if (has_requests_ && random_.is_one_in(25))
      resource_fixture::put_amounts({{"cpu", std::to_string(1 + below(3))}}, *wanted.mutable_resources());
    return random_.is_one_in(12) ? busy_fixture::array_of(wanted, 3) : wanted;
  }

  void change_settings() {
    const std::uint32_t choice = below(9);
    const std::string queue = any("q", queue_count_);
    if (choice == 0) hive.set_limit("x", 3, has_second_limit_ ? below(2) * 4 : 0, 2'000);
    if (choice == 1) hive.set("x", 3, 4, 1'000, 3);
    if (choice == 2) hive.hold("x", "", 600);
    if (choice == 3) hive.cancel(make_id(1, 1 + below(200)));
    if (choice == 4) hive.pause(queue, queue_count_ > 1 && random_.is_one_in(2));
    if (choice == 5) {
      v1::Command command;
      command.mutable_hold_tasks()->set_name(any("type:t", 2));
      command.mutable_hold_tasks()->set_is_held(random_.is_one_in(3));
      hive.apply(command);
    }
    if (choice < 6) return;
    // Only the first queues get weights, so that all weights come and go.
    const bool may_have_weight = has_weights_ && choice == 6;
    hive.set_queue(may_have_weight ? any("q", 2) : queue, [&](v1::Queue& settings) {
      if (may_have_weight) settings.set_weight(below(3));
      if (has_aging_) settings.set_aging_ms(std::int64_t{below(3)} * 2'000);
      settings.set_max_running(below(2) * (queue_count_ == 1 ? 6 : 1));
    });
  }

  void lease() {
    const std::size_t worker = below(4);
    const bool is_ready = hive.rules.has_ready_for(worker_id{workers_[worker].id()});
    // A task with two limits may count as startable until an offer looks at it.
    if (!has_second_limit_) digest_.add(hive.rules.startable() * 2 + (is_ready ? 1 : 0));
    hive.offer(workers_[worker], 1 + below(3));
    for (const assignment& made : hive.out.assignments) {
      held_[made.message.task_id()] = {worker, made.message.attempt()};
      digest_.add(made.message.task_id());
      ++lease_count_;
    }
  }

  void end_one() {
    if (held_.empty()) return;
    const auto one = held_.extract(std::next(held_.begin(), below(static_cast<std::uint32_t>(held_.size()))));
    hive.complete(workers_[one.mapped().first], one.key(), one.mapped().second);
  }

  test::random_source random_;
  std::uint32_t queue_count_ = 0;
  std::uint32_t type_count_ = 0;
  bool has_fairness_ = false;
  bool has_weights_ = false;
  bool has_aging_ = false;
  bool has_second_limit_ = false;
  bool has_requests_ = false;
  std::vector<v1::Worker> workers_;
  std::map<std::uint64_t, std::pair<std::size_t, std::uint32_t>> held_;  // by task: worker and attempt
  content_hash digest_;
  std::uint64_t lease_count_ = 0;
};

}  // namespace hive::core
