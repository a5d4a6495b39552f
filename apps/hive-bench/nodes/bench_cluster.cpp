#include "apps/hive-bench/nodes/bench_cluster.hpp"

#include <unistd.h>

#include <algorithm>
#include <stdexcept>

#include "apps/hive-bench/nodes/free_ports.hpp"
#include "apps/hive-bench/nodes/load_processes.hpp"
#include "base/file_io.hpp"
#include "base/text.hpp"
#include "client/calls/channel.hpp"

namespace hive::bench {
namespace {

using namespace std::chrono_literals;

constexpr auto cluster_start_patience = 60s;
constexpr auto catch_up_patience = 60s;
constexpr auto connect_patience = 10s;

std::shared_ptr<client> connect_with(const config::client_config& settings,
                                     const std::shared_ptr<runtime>& shared = runtime::instance()) {
  const auto opened = channel::open(settings, shared);
  if (!opened) throw std::runtime_error(to_string(opened.failure()));
  auto connection = std::make_shared<client>(*opened);
  if (auto hello = connection->wait_connected(connect_patience); !hello)
    throw std::runtime_error(to_string(hello.failure()));
  return connection;
}

}  // namespace

bench_cluster::bench_cluster(const bench_options& options)
    : folder_(options.folder),
      hived_(options.hived.empty() ? program_folder() / "hived" : std::filesystem::path{options.hived}),
      node_settings_(options.node_settings),
      endpoint_(options.endpoint) {
  if (!endpoint_.empty()) return;
  if (!std::filesystem::is_regular_file(hived_) || ::access(hived_.c_str(), X_OK) != 0)
    throw std::runtime_error("cannot run " + hived_.string() + ": give --hived the path of a hived program");
  if (options.nodes == 1)
    start_alone();
  else
    start_members(options.nodes);
}

bench_cluster::~bench_cluster() {
  workers_.clear();
  // All at once: one after another would hand leadership on to the next that ends.
  for (auto& one : nodes_) one.terminate();
}

void bench_cluster::start_alone() {
  nodes_.emplace_back(hived_, folder_.path(), std::uint16_t{0}, node_settings_);
  nodes_.back().start();
}

void bench_cluster::start_members(unsigned count) {
  const auto ports = free_ports(count);
  std::string peers;
  for (unsigned index = 0; index < count; ++index) {
    peers += (index == 0 ? "" : ",") + std::to_string(index + 1) + "=127.0.0.1:" + std::to_string(ports[index]);
  }
  for (unsigned index = 0; index < count; ++index) {
    const auto number = std::to_string(index + 1);
    auto settings = node_settings_;
    settings.insert(settings.end(), {"cluster.name=bench", "cluster.node_id=" + number, "cluster.peers=" + peers});
    nodes_.emplace_back(hived_, folder_.path() / ("node-" + number), ports[index], std::move(settings));
    nodes_.back().spawn();
  }
  for (auto& one : nodes_) {
    if (!one.wait_up()) throw std::runtime_error("the cluster did not start: " + one.log());
  }
  wait_caught_up(*connect());
}

std::string bench_cluster::endpoints() const {
  if (!endpoint_.empty()) return endpoint_;
  return join(nodes_, ",", [](const auto& one) { return one.endpoint(); });
}

std::shared_ptr<client> bench_cluster::connect(bool is_coalescing) const {
  auto settings = bench_client_config(endpoints());
  settings.is_coalescing = is_coalescing;
  return connect_with(settings);
}

std::shared_ptr<client> bench_cluster::connect_to(std::size_t index) const {
  auto settings = bench_client_config(nodes_.at(index).endpoint());
  settings.prefer = "any";
  // Use a second actor system, which is never destroyed. The clients of one system share a socket to each node, and a
  // client that follows the leader closes it when the leader changes.
  static const auto* const second = new std::shared_ptr<runtime>(std::make_shared<runtime>());
  return connect_with(settings, *second);
}

std::size_t bench_cluster::leader_of(client& connection) const {
  // A link for the leader has no session with a node that does not lead.
  std::string at;
  poll_until(
      [&] {
        at = connection.endpoint();
        return !at.empty();
      },
      connect_patience);
  const auto found =
      std::find_if(nodes_.begin(), nodes_.end(), [&](const bench_node& one) { return one.endpoint() == at; });
  if (found == nodes_.end()) throw std::runtime_error("the cluster has no leader");
  return static_cast<std::size_t>(found - nodes_.begin());
}

void bench_cluster::wait_caught_up(client& connection) const {
  if (size() < 2) return;
  std::uint64_t wanted = 0;
  const auto is_done = [&] {
    const auto told = connection.cluster_status();
    if (!told || told->role() != "leader" || told->commit_index() == 0) return false;
    if (wanted == 0) wanted = told->commit_index();
    // What a member has acknowledged counts anew in each term, so that none of it is from before it was killed.
    return std::all_of(told->members().begin(), told->members().end(), [&](const v1::ClusterMember& member) {
      return member.is_leader() || (member.is_linked() && member.match_index() >= wanted);
    });
  };
  if (!poll_until(is_done, catch_up_patience)) throw std::runtime_error("a node did not catch up");
}

std::filesystem::path bench_cluster::next_file(const std::string& kind) {
  return folder_.path() / (kind + "-" + std::to_string(files_++));
}

void bench_cluster::start_process_worker(unsigned slots) {
  const std::string name = "bench-process-" + std::to_string(::getpid());
  const auto log = folder_.path() / "worker.log";
  workers_.push_back(
      std::make_unique<child>(std::vector<std::string>{(program_folder() / "hive-worker").string(), "--endpoint",
                                                       endpoints(), "--name", name, "--slots", std::to_string(slots)},
                              log.string()));
  const auto connection = connect();
  if (!poll_until(
          [&] {
            const auto found = connection->get_worker(name);
            return found && found->state() == v1::WORKER_STATE_ACTIVE;
          },
          cluster_start_patience))
    throw std::runtime_error("the worker did not start: " + read_whole_file(log));
}

void bench_cluster::start_workers(unsigned count, unsigned slots, unsigned processes, bool offers_resources) {
  const auto connection = connect();
  const auto active_count = [&] {
    const auto status = connection->status();
    return status ? status->workers_active() : 0;
  };
  const auto others = active_count();
  if (processes == 0 || processes > count) processes = count;
  const auto log = folder_.path() / "worker.log";
  for (unsigned index = 0; index < processes; ++index) {
    const unsigned share = count / processes + (index < count % processes ? 1 : 0);
    worker_files_.push_back(next_file("dispatch"));
    workers_.push_back(std::make_unique<child>(
        std::vector<std::string>{own_program().string(), "worker-process", "--endpoint", endpoints(), "--name",
                                 "bench-" + std::to_string(index), "--count", std::to_string(share), "--slots",
                                 std::to_string(slots), "--offers-resources", offers_resources ? "true" : "false",
                                 "--latencies", worker_files_.back().string(), "--runs", runs_file().string()},
        log.string()));
  }
  if (!poll_until([&] { return active_count() >= others + count; }, cluster_start_patience))
    throw std::runtime_error("the workers did not start: " + read_whole_file(log));
}

void bench_cluster::stop_workers() {
  for (const auto& one : workers_) one->terminate();
  workers_.clear();
  for (const auto& file : worker_files_) {
    // Missing if the process had to be killed.
    if (!std::filesystem::exists(file)) throw std::runtime_error("a worker process failed");
    dispatch_latencies_.merge(latency_histogram::load(file));
  }
  worker_files_.clear();
}

latency_histogram bench_cluster::take_dispatch_latencies() { return std::exchange(dispatch_latencies_, {}); }

std::uint64_t bench_cluster::server_memory_bytes() const {
  return std::accumulate(nodes_.begin(), nodes_.end(), std::uint64_t{0},
                         [](std::uint64_t sum, const bench_node& one) { return sum + one.memory_bytes(); });
}

double bench_cluster::server_cpu_seconds() const {
  return std::accumulate(nodes_.begin(), nodes_.end(), 0.0,
                         [](double sum, const bench_node& one) { return sum + one.cpu_seconds(); });
}

std::uint64_t bench_cluster::disk_bytes() const {
  return std::accumulate(nodes_.begin(), nodes_.end(), std::uint64_t{0},
                         [](std::uint64_t sum, const bench_node& one) { return sum + one.disk_bytes(); });
}

double bench_cluster::workers_cpu_seconds() const {
  return std::accumulate(workers_.begin(), workers_.end(), 0.0,
                         [](double sum, const std::unique_ptr<child>& one) { return sum + one->cpu_seconds(); });
}

}  // namespace hive::bench
