// A program written against the SDK of release 1.3.0. Every later release must compile and run it unchanged.
#include <hive/base/packed_plan.hpp>
#include <hive/client/client.hpp>
#include <hive/client/worker.hpp>
#include <hive/config/config.hpp>

#include <string>

#include "tests/releases/any_value.hpp"

namespace hive {

/// Compiled and linked, never called.
void call_every_method(){
#include "tests/releases/1.3.0/client_calls.inc"
}

/// Compiled and linked, never called.
task_output warn_of_withheld_variables(const task_context& context) {
  task_output output;
  for (const std::string& name : context.withheld_variables()) output.cache_warning += name;
  return output;
}

}  // namespace hive

int main() {
  const hive::worker worker({.name = "named", .features = {"guarded_steps"}});
  return worker.status() == hive::worker_status::idle ? 0 : 1;
}
