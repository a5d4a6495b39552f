#include "core/views/live_attempts.hpp"

#include <string_view>

#include "core/records/record_reader.hpp"
#include "core/records/signature_table.hpp"
#include "core/tables/scans.hpp"

namespace hive::core {
namespace {

/// A worker can prefetch thousands of tasks. They soon have higher ids than any task that hangs there.
constexpr std::uint64_t unstarted_leases_max = 64;

/// The newest worker before this one that holds a task; 0 if there is none.
std::uint64_t lease_holder_before(const table_reader& tables, std::uint64_t worker) {
  std::uint64_t found = 0;
  tables.scan_back(table::lease, key{}.u64(worker), [&](std::string_view at, std::string_view) {
    found = read_u64(at, 0);
    return false;
  });
  return found;
}

bool limits_run_time(const table_reader& tables, std::uint64_t task) {
  const auto spec = views::read_spec_without_payload(tables, task);
  return spec && (spec->timeouts().run_ms() != 0 || spec->timeouts().total_ms() != 0);
}

}  // namespace

std::map<std::string, std::uint64_t> count_retrying_tasks(const table_reader& tables) {
  const std::string prefix = retrying_counter({});
  std::map<std::string, std::uint64_t> by_type;
  scan_prefix(tables, table::counter, prefix, [&](std::string_view name, std::string_view value) {
    by_type.emplace(name.substr(prefix.size()), read_u64(value, 0));
  });
  return by_type;
}

attempt_starts read_attempt_starts(const table_reader& tables, std::uint64_t leases_max) {
  std::map<std::uint32_t, std::vector<std::int64_t>> by_signature;
  std::set<std::uint32_t> without_timeout;  // signatures
  std::uint64_t seen = 0;
  for (std::uint64_t worker = lease_holder_before(tables, UINT64_MAX); worker != 0 && seen < leases_max;
       worker = lease_holder_before(tables, worker)) {
    std::uint64_t unstarted = 0;
    tables.scan(table::lease, key{}.u64(worker), [&](std::string_view at, std::string_view) {
      if (read_u64(at, 0) != worker) return false;
      const auto status = views::read_status(tables, read_u64(at, 8));
      if (status && status->state() == v1::TASK_STATE_RUNNING) {
        by_signature[status->signature_id()].push_back(status->started_unix_ms());
        if (!status->has_timeouts() || !limits_run_time(tables, read_u64(at, 8)))
          without_timeout.insert(status->signature_id());
      } else {
        ++unstarted;
      }
      return ++seen < leases_max && unstarted < unstarted_leases_max;
    });
  }
  attempt_starts found;
  for (const auto& [id, starts] : by_signature) {
    const auto signature = views::read_signature(tables, id);
    if (!signature) continue;
    std::vector<std::int64_t>& all = found.by_type[signature->type()];
    if (all.empty()) found.with_timeouts.insert(signature->type());
    if (without_timeout.contains(id)) found.with_timeouts.erase(signature->type());
    all.insert(all.end(), starts.begin(), starts.end());
  }
  return found;
}

}  // namespace hive::core
