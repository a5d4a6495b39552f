// Uses one thing of each installed part.
#include <hive/v1/task.pb.h>
#include <hive/base/ids.hpp>
#include <hive/client/client.hpp>
#include <hive/client/worker.hpp>
#include <hive/config/config.hpp>

#include <iostream>

#if __has_include("hive/client/calls/channel.hpp") || __has_include("hive/v1/command.pb.h")
#error "an internal header is installed"
#endif
#if __has_include(<client/client.hpp>)
#error "hive's own folder is on the include path"
#endif

int main() {
  hive::v1::TaskSpec spec;
  spec.set_type("greet");
  const auto settings = hive::config::load_client_config("", {});
  if (!settings || spec.ByteSizeLong() == 0) return 1;
  const hive::worker worker({.name = "consumer", .connection = *settings});
  if (worker.running_count() != 0) return 1;
  std::cout << hive::to_string(hive::task_id{42}) << " through " << settings->endpoint << '\n';
  return 0;
}
