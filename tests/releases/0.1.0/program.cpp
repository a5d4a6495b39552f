// A program written against the SDK of release 0.1.0. Every later release must compile and run it unchanged.
#include <chrono>
#include <iostream>

#include "base/errc.hpp"
#include "base/ids.hpp"
#include "base/nearest_name.hpp"
#include "base/utf8.hpp"
#include "client/client.hpp"
#include "client/worker.hpp"
#include "config/config.hpp"
#include "config/json_text.hpp"
#include "config/logging.hpp"
#include "config/repeated_line.hpp"
#include "config/settings_loader.hpp"
#include "config/settings_table.hpp"
#include "hive/v1/api.pb.h"
#include "tests/releases/any_value.hpp"

namespace hive {

/// Compiled and linked, never called.
void call_every_method() {
#include "tests/releases/0.1.0/client_calls.inc"
  use<std::int64_t>(any<v1::TaskAssignment>().run_deadline_unix_ms());
  use<result<std::shared_ptr<client>>>(connect(any<config::client_config>()));
  use<result<void>>(config::read_environment(any<std::vector<config::setting>&>()));
}

}  // namespace hive

namespace {

hive::task_outcome greet(hive::task_context& task) {
  const auto now = std::chrono::system_clock::now();
  if (const auto deadline = task.deadline()) {
    if (*deadline < now || task.is_canceled()) return hive::task_canceled{};
    task.progress(0.5, std::to_string(std::chrono::duration_cast<std::chrono::seconds>(*deadline - now).count()));
  }
  if (task.input("before") == nullptr) return hive::task_failure{"no input", false, "", "text/plain"};
  task.log(hive::v1::TaskLogChunk::STREAM_STDOUT, task.step_name());
  return hive::task_output{task.payload(), task.spec().content_type()};
}

}  // namespace

int main() {
  const auto node = hive::config::load_node_config("", {{"tls.connections_max", "7"}});
  if (!node || node->tls.connections_max != 7 || !hive::is_utf8("text")) return 1;

  hive::worker_options options{"name", "role", {"gpu"}, {{"zone", "a"}}, 4};
  options.connection = {.prefer = "any"};
  options.connection.endpoint = "127.0.0.1:1";
  options.connection.log.level = "off";
  if (options.slots != 4 || options.connection.prefer != "any") return 1;
  const hive::config::client_config settings{.endpoint = options.connection.endpoint};

  hive::worker worker({.name = "named", .slots = 2, .connection = settings});
  worker.on("greet", greet);
  std::cout << hive::to_string(hive::task_id{42}) << " through " << options.connection.endpoint << '\n';
  return worker.status() == hive::worker_status::idle ? 0 : 1;
}
