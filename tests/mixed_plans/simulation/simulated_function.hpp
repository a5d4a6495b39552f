#pragma once

#include <cstdint>
#include <optional>
#include <string>

#include "tests/mixed_plans/simulation/world.hpp"

namespace hive::test::mixed {

struct function_move {
  v1::TaskReport report;  // without the task and the attempt
  std::string action;     // for the transcript
};

/// Durable functions that look at their journal and make a random next move.
class simulated_functions {
 public:
  explicit simulated_functions(world& on) : on_(on) {}

  /// The next report of a function that a worker holds. Nothing: the function returns or raises now.
  std::optional<function_move> next_move(std::uint64_t task);
  /// Publishes a value, or emits one from the next step.
  function_move tell_readers(std::uint64_t task);

 private:
  function_move record(const v1::JournalPage& journal);
  function_move record_step(v1::JournalKey key, std::uint32_t tries, bool is_canceled);
  function_move record_call(const v1::JournalPage& journal);
  function_move suspend(const v1::JournalPage& journal);

  world& on_;
  int calls_left_ = 8;  // calls and restarts, which could otherwise go on for ever
};

}  // namespace hive::test::mixed
