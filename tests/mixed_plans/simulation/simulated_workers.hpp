#pragma once

#include <cstddef>
#include <cstdint>
#include <string>
#include <vector>

#include "core/queries/queries.hpp"
#include "tests/mixed_plans/simulation/simulated_function.hpp"
#include "tests/mixed_plans/simulation/world.hpp"

namespace hive::test::mixed {

/// Three workers with different resources, whose tasks succeed, fail and return awkward values at random.
class simulated_workers {
 public:
  explicit simulated_workers(world& on);

  /// Offers the free slots of one worker.
  void offer_one();
  /// Sends the next report of one attempt.
  void report_one();
  /// Loses one worker with its attempts, and starts it again.
  void crash_one();
  /// Offers all free slots, and sends one report for each attempt. Returns false if there was nothing to do.
  bool work();
  /// Registers the workers again, with every capability and resource that a generated task can ask for. Returns false
  /// if they have them already.
  bool upgrade();
  void deregister();

  [[nodiscard]] core::worker_liveness liveness(worker_id worker) const;

 private:
  struct held_attempt {
    v1::TaskAssignment assignment;
    std::uint64_t worker = 0;
    bool has_started = false;
    bool is_revoked = false;
  };

  void take_effects(const core::effects& out);
  void enroll(v1::Worker& worker);
  bool offer(const v1::Worker& worker);
  void report(std::size_t index);
  function_move next_move(const held_attempt& held);
  function_move outcome_of(const v1::TaskSpec& spec);
  void add_files(const v1::TaskSpec& spec, const std::string& result, v1::TaskReport& to);
  [[nodiscard]] std::uint32_t free_slots(worker_id worker) const;

  world& on_;
  simulated_functions functions_;
  std::vector<v1::Worker> workers_;
  std::vector<held_attempt> attempts_;
  bool is_upgraded_ = false;
};

}  // namespace hive::test::mixed
