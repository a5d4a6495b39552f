#include "core/queries/version_queries.hpp"

#include <map>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "core/records/version_rows.hpp"
#include "core/tables/scans.hpp"

namespace hive::core {
namespace {

std::vector<v1::Worker> live_workers_with_version(const table_reader& tables) {
  std::vector<v1::Worker> workers;
  tables.scan(table::worker, {}, [&](std::string_view, std::string_view value) {
    auto worker = parse_row<v1::Worker>(table::worker, value);
    const bool is_live = worker.state() == v1::WORKER_STATE_ACTIVE || worker.state() == v1::WORKER_STATE_DRAINING;
    worker.mutable_spec()->clear_metadata();
    if (is_live && !worker.spec().version().empty()) workers.push_back(std::move(worker));
    return true;
  });
  return workers;
}

void add_worker_to_version(const table_reader& tables, const v1::Worker& worker, v1::WorkerVersion& version) {
  version.set_workers(version.workers() + 1);
  std::vector<std::uint64_t> held;
  scan_prefix(tables, table::lease, key{}.u64(worker.id()),
              [&](std::string_view at, std::string_view) { held.push_back(read_u64(at, 8)); });
  for (const std::uint64_t task : held) {
    const auto status = views::read_record<v1::TaskStatus>(tables, table::task_status, key{}.u64(task));
    if (status && status->run().version() != version.version()) version.set_held_tasks(version.held_tasks() + 1);
  }
}

}  // namespace

v1::ListWorkerVersionsResponse list_worker_versions(const table_reader& tables) {
  v1::ListWorkerVersionsResponse response;
  std::map<std::string, v1::WorkerVersion> versions;
  tables.scan(table::worker_version, {}, [&](std::string_view version, std::string_view value) {
    versions.emplace(version, parse_row<v1::WorkerVersion>(table::worker_version, value));
    return true;
  });
  for (const v1::Worker& worker : live_workers_with_version(tables)) {
    v1::WorkerVersion& version = versions[worker.spec().version()];
    version.set_version(worker.spec().version());
    add_worker_to_version(tables, worker, version);
  }
  for (auto& [name, version] : versions) *response.add_versions() = std::move(version);
  return response;
}

void count_version_workers(const table_reader& tables, v1::WorkerVersion& version) {
  for (const v1::Worker& worker : live_workers_with_version(tables)) {
    if (worker.spec().version() == version.version()) add_worker_to_version(tables, worker, version);
  }
}

}  // namespace hive::core
