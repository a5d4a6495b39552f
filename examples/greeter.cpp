// The worker of docs/clients/cpp.md: greets whoever the payload names.
//
//   HIVE_ENDPOINT=127.0.0.1:7117 ./greeter &
//   hivectl task create --type greet --content-type text/plain --payload you --watch
#include <hive/client/worker.hpp>
#include <iostream>

int main() {
  hive::worker worker({.name = "greeter", .slots = 4});  // finds the node as hivectl does: HIVE_ENDPOINT, hive.toml
  worker.on("greet", [](hive::task_context& task) { return "\"hello " + task.payload() + "\""; });
  const auto done = worker.run();  // until SIGTERM or Ctrl-C
  if (!done) std::cerr << to_string(done.failure()) << "\n";
  return done ? 0 : 1;
}
