// A program written against the SDK of release 1.0.0. Every later release must compile and run it unchanged.
#include <hive/base/packed_plan.hpp>
#include <hive/client/client.hpp>
#include <hive/client/worker.hpp>
#include <hive/config/config.hpp>

#include <algorithm>
#include <chrono>
#include <optional>

#include "tests/releases/any_value.hpp"

namespace hive {

/// Compiled and linked, never called.
void call_every_method() {
#include "tests/releases/1.0.0/client_calls.inc"
}

}  // namespace hive

namespace {

hive::task_outcome greet(hive::task_context& task) {
  using std::chrono::steady_clock;
  const std::optional<steady_clock::time_point> deadline = task.deadline();
  const auto soon = steady_clock::now() + std::chrono::seconds{1};
  if (deadline && std::min(*task.deadline(), soon) < steady_clock::now()) return hive::task_canceled{};
  if (task.is_time_over() || task.item_index() >= task.item_count()) return hive::task_returned{"later", true};
  if (const auto read = task.read_inputs([](const hive::v1::StepInput&) {}); !read) return read.failure();
  if (task.item().empty()) return hive::task_failure{.message = "busy", .hold_limits = std::chrono::seconds{1}};
  return task.item();
}

}  // namespace

int main() {
  const auto settings = hive::config::load_client_config("", {});
  hive::worker_options options{"name", "role", {"gpu"}, {{"zone", "a"}}, {"builds"}, 4, 10, std::nullopt};
  if (!settings || options.connection || options.connection != std::nullopt || options.slots != 4) return 1;

  options.connection = *settings;
  options.connection->prefer = "any";
  options.queues = {"a", "b"};
  options.queues = std::vector<std::string>{"builds"};
  std::vector<std::string>& queues = options.queues;
  queues.emplace_back("tests");
  const std::optional<hive::config::client_config> copy = options.connection;
  options.connection.reset();
  if (!copy || copy->prefer != "any" || options.connection.has_value()) return 1;
  std::optional<hive::config::client_config>& connection = options.connection;
  connection.emplace().endpoint = "127.0.0.1:1";
  if ((*options.connection).endpoint != options.connection.value().endpoint) return 1;

  hive::worker worker({.name = "named", .queues = queues, .slots = 2, .connection = copy});
  worker.on("greet", greet);
  return worker.status() == hive::worker_status::idle ? 0 : 1;
}
