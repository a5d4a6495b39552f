#pragma once

#include <cstdint>
#include <string>

namespace hive {
class app;
}

namespace hive::test {

/// Adds the workflows that python/tests/conformance/durable_subject.py has in Python. The payload of each is a JSON
/// string: the path of a file to which it appends "ran|got TASK ATTEMPT STEP VALUE" for each step.
///   journaled   uses every kind of entry; it needs the signal "go", and a worker for the type "noop"
///   undoing     waits in a step until it is canceled, and then runs the step "release"
///   unhandled   lets the failure of a step pass
///   restarting  restarts once, and returns the signals "n" that it took afterwards
void add_durable_handlers(app& to);

/// Adds the workflows with which python/tests/conformance/test_durable_cpp.py tries the rest of the C++ API.
void add_durable_api_handlers(app& to);

/// The task whose workflow or step runs on this thread. The SDK tells a workflow no attempt, because replays differ.
struct running_attempt {
  std::string task;
  std::uint32_t number;

  static running_attempt here();
};

}  // namespace hive::test
