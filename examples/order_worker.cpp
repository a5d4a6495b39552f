// The durable function of docs/clients/cpp.md: charges an order once, and then has a child ship it.
//
//   HIVE_ENDPOINT=127.0.0.1:7117 ./order_worker &
//   hivectl task create --type order --payload '"A-17"' --watch
#include <hive/client/worker.hpp>
#include <iostream>
#include <string>

namespace {

// A payment service would use the key to ignore a repeated request.
void charge(const std::string& order, const std::string& idempotency_key) {
  std::cerr << "charging " << order << " with the key " << idempotency_key << "\n";
}

}  // namespace

int main() {
  hive::worker worker({.name = "orders", .slots = 4});
  worker.on("order", [](hive::task_context& task) {
    task.fail_on_change();
    task.step("charge", [&] { charge(task.payload(), task.step_key()); });
    if (task.changed("tax")) task.call("report_tax", task.payload());
    return task.call("ship", task.payload());
  });
  worker.on("report_tax", [](hive::task_context&) { return "\"reported\""; });
  worker.on("ship", [](hive::task_context&) { return "\"shipped\""; });
  const auto done = worker.run();
  if (!done) std::cerr << to_string(done.failure()) << "\n";
  return done ? 0 : 1;
}
