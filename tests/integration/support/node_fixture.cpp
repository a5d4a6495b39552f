#include "tests/integration/support/node_fixture.hpp"

#include <csignal>
#include <fstream>
#include <iostream>
#include <nlohmann/json.hpp>
#include <stdexcept>

#include "apps/hive-bench/nodes/free_ports.hpp"

namespace hive::test {

std::string program(const std::string& name) { return std::string{HIVE_BINARY_FOLDER} + "/" + name; }

v1::TaskSpec task_of(const std::string& type, unsigned max_attempts) {
  v1::TaskSpec spec;
  spec.set_title(type);
  spec.set_type(type);
  spec.mutable_retry()->set_max_attempts(max_attempts);
  return spec;
}

node::node(std::vector<std::string> settings, std::vector<std::string> environment, std::vector<std::string> launcher)
    : settings_(std::move(settings)), launcher_(std::move(launcher)), hived_environment_(std::move(environment)) {
  client_port_ = bench::free_ports(1).front();
  start();
}

void node::start() {
  const auto ports = data_folder() / "ports.json";
  std::filesystem::remove(ports);
  std::vector<std::string> arguments{
      program("hived"),   "--data-dir", data_folder().string(), "--listen", "127.0.0.1:" + std::to_string(client_port_),
      "--metrics-listen", "127.0.0.1:0"};
  arguments.insert(arguments.end(), settings_.begin(), settings_.end());
  arguments.insert(arguments.begin(), launcher_.begin(), launcher_.end());
  hived_.emplace(std::move(arguments), folder_.path() / "hived.log", hived_environment_);
  const bool is_serving = eventually([&] { return std::filesystem::exists(ports) || !hived_->is_running(); });
  if (!is_serving || !hived_->is_running()) throw std::runtime_error("hived did not start:\n" + hived_->output());
  std::ifstream file{ports};
  const auto content = nlohmann::json::parse(file);
  client_port_ = content.at("clients").get<std::uint16_t>();
  metrics_port_ = content.at("metrics").get<std::uint16_t>();
  http_port_ = content.at(content.contains("https") ? "https" : "http").get<std::uint16_t>();
}

void node::kill() { hived_->kill(); }

int node::stop(std::chrono::milliseconds patience) {
  hived_->signal(SIGTERM);
  const int status = hived_->wait(patience);
  // The log, which holds a sanitizer's report, is deleted with the folder.
  if (status == 128 + SIGABRT) std::cerr << "hived aborted:\n" << hived_->output();
  return status;
}

std::shared_ptr<client> connect_impatiently(const std::string& endpoint, std::chrono::milliseconds timeout) {
  config::client_config settings;
  settings.endpoint = endpoint;
  settings.request_timeout_ms = settings.total_timeout_ms = timeout.count();
  return hive::connect(settings).value();
}

std::shared_ptr<client> node::connect() const {
  config::client_config settings;
  settings.endpoint = endpoint();
  auto connection = hive::connect(settings);
  if (!connection) throw std::runtime_error(to_string(connection.failure()));
  return std::move(*connection);
}

std::vector<std::string> node::environment(const std::vector<std::string>& more) const {
  std::vector<std::string> all{"HIVE_ENDPOINT=" + endpoint()};
  all.insert(all.end(), more.begin(), more.end());
  return all;
}

process node::start_worker(const std::string& name, unsigned slots, std::vector<std::string> more,
                           const std::vector<std::string>& more_environment) const {
  std::vector<std::string> arguments{std::string{HIVE_TEST_WORKER}, name, std::to_string(slots)};
  arguments.insert(arguments.end(), more.begin(), more.end());
  return {std::move(arguments), folder_.path() / (name + ".log"), environment(more_environment)};
}

process node::start_process_worker(const std::string& name, unsigned slots,
                                   const std::vector<std::string>& more_environment,
                                   const std::vector<std::string>& more) const {
  std::vector<std::string> arguments{program("hive-worker"), "--name", name, "--slots", std::to_string(slots)};
  arguments.insert(arguments.end(), more.begin(), more.end());
  return {std::move(arguments), folder_.path() / (name + ".log"), environment(more_environment)};
}

finished node::ctl(std::vector<std::string> arguments, std::chrono::milliseconds patience,
                   const std::vector<std::string>& more_environment) const {
  arguments.insert(arguments.begin(), program("hivectl"));
  return run(std::move(arguments), environment(more_environment), patience);
}

}  // namespace hive::test
