#include "core/runs/version_counts.hpp"

#include <set>
#include <string_view>

#include "core/records/version_rows.hpp"
#include "core/tables/scans.hpp"

namespace hive::core {
namespace {

void store_version(context& on, const v1::WorkerVersion& row) {
  if (row.is_draining() || row.runs() != 0) return put_message(on, table::worker_version, row.version(), row);
  on.tables.erase(table::worker_version, row.version());
}

std::optional<error> make_room_for_drain(context& on) {
  if (on.tables.size(table::worker_version) < draining_versions_max) return std::nullopt;
  std::set<std::string_view> registered;
  for (const auto& [id, worker] : on.state.workers) registered.insert(worker.record.spec().version());
  std::size_t draining = 0;
  std::string unused;
  on.tables.scan(table::worker_version, {}, [&](std::string_view version, std::string_view value) {
    const auto row = parse_row<v1::WorkerVersion>(table::worker_version, value);
    if (row.is_draining()) ++draining;
    if (unused.empty() && row.runs() == 0 && !registered.contains(version)) unused = version;
    return true;
  });
  if (draining < draining_versions_max) return std::nullopt;
  if (unused.empty()) {
    return error{errc::resource_exhausted,
                 std::to_string(draining_versions_max) + " versions are draining already, which is the limit",
                 "version"};
  }
  on.tables.erase(table::worker_version, unused);
  return std::nullopt;
}

}  // namespace

std::optional<error> check_version_room(const context& on, const std::string& version, const std::string& field) {
  if (version.empty() || on.tables.size(table::worker_version) < used_versions_max) return std::nullopt;
  if (read_version(on.tables, version).runs() != 0) return std::nullopt;
  std::size_t used = 0;
  on.tables.scan(table::worker_version, {}, [&](std::string_view, std::string_view value) {
    if (parse_row<v1::WorkerVersion>(table::worker_version, value).runs() != 0) ++used;
    return used < used_versions_max;
  });
  if (used < used_versions_max) return std::nullopt;
  return error{errc::resource_exhausted,
               std::to_string(used_versions_max) +
                   " other versions have unfinished runs, which is the limit; let some finish, or move them with "
                   "`hivectl task move --version OLD --to-version NEW`",
               field};
}

void count_pinned_run(context& on, const std::string& version, std::int64_t delta) {
  if (version.empty()) return;
  v1::WorkerVersion row = read_version(on.tables, version);
  HIVE_ASSERT(delta > 0 || row.runs() > 0);
  row.set_runs(row.runs() + static_cast<std::uint64_t>(delta));
  store_version(on, row);
}

std::optional<error> set_version_draining(context& on, const std::string& version, bool is_draining) {
  if (auto failure = is_draining ? make_room_for_drain(on) : std::nullopt) return failure;
  v1::WorkerVersion row = read_version(on.tables, version);
  row.set_is_draining(is_draining);
  store_version(on, row);
  return std::nullopt;
}

}  // namespace hive::core
