#include <algorithm>
#include <map>
#include <string>
#include <utility>
#include <vector>

#include "base/utf8.hpp"
#include "core/queries/page_size.hpp"
#include "core/queries/queries.hpp"
#include "core/records/event_numbering.hpp"
#include "core/records/event_rows.hpp"
#include "core/records/record_reader.hpp"
#include "core/records/revision.hpp"
#include "core/tables/scans.hpp"
#include "core/views/limit_usage.hpp"
#include "core/views/usage_summary.hpp"
#include "core/views/worker_resources.hpp"

namespace hive::core {

using namespace views;

namespace {

/// What does not stand in its record: the number of its leases, and the record's revision.
void complete(const table_reader& tables, v1::Worker& worker) {
  const std::uint32_t count = count_slot_leases(tables, worker);
  worker.set_slots_used(std::min(count, worker.spec().slots()));
  worker.set_tasks_ahead(count - worker.slots_used());
  add_resource_loads(tables, worker);
  worker.set_revision(revision_of(tables, table::worker, key{}.u64(worker.id())));
}

using counts_by_type = std::map<std::string, v1::TypeCounts, std::less<>>;

/// Calls `visit` with the name and value of each counter of one kind.
template <class Visitor>
void for_each_counter(const table_reader& tables, std::string_view kind, const Visitor& visit) {
  scan_prefix(tables, table::counter, kind, [&](std::string_view name, std::string_view value) {
    const auto count = static_cast<std::int64_t>(read_u64(value, 0));
    if (name.size() >= 2) visit(name, count < 0 ? 0U : static_cast<std::uint64_t>(count));
  });
}

/// Queued is what a worker could take now. Of arrays these are items, which are no tasks before one does.
void count_queued(const table_reader& tables, counts_by_type& by_type) {
  const auto add = [&](std::string_view type, std::uint64_t count) {
    const auto counts = by_type.find(type);
    if (counts == by_type.end()) return;
    counts->second.set_by_state(v1::TASK_STATE_QUEUED, counts->second.by_state(v1::TASK_STATE_QUEUED) + count);
  };
  for_each_counter(tables, "i", [&](std::string_view name, std::uint64_t count) { add(name.substr(1), count); });
}

}  // namespace

result<v1::Worker> get_worker(const table_reader& tables, worker_id id) {
  auto worker = read_worker(tables, id.value);
  if (!worker) return error{errc::not_found, to_string(id) + " does not exist", "worker_id"};
  complete(tables, *worker);
  return *std::move(worker);
}

result<v1::Worker> get_worker_by_name(const table_reader& tables, std::string_view name) {
  constexpr std::size_t shown_max = 128;
  const auto id = name.empty() || name.size() > key::bytes_max ? std::nullopt : tables.get(table::worker_name, name);
  if (!id) {
    return error{errc::not_found, "there is no worker named '" + std::string{cut_utf8(name, shown_max)} + "'", "name"};
  }
  return get_worker(tables, worker_id{read_u64(*id, 0)});
}

result<v1::ListWorkersResponse> list_workers(const table_reader& tables, const v1::ListWorkersRequest& request) {
  const auto limit = checked_limit(request.limit(), 100, 1000);
  if (!limit) return limit.failure();
  v1::ListWorkersResponse response;
  if (request.after_id() == ~std::uint64_t{0}) return response;
  if (!request.name().empty()) {
    auto named = get_worker_by_name(tables, request.name());
    if (named && named->id() > request.after_id() &&
        (!request.active_only() || named->state() == v1::WORKER_STATE_ACTIVE))
      *response.add_workers() = *std::move(named);
    return response;
  }
  std::size_t bytes = 0;
  std::uint64_t last = 0;
  bool has_more = false;
  tables.scan(table::worker, key{}.u64(request.after_id() + 1), [&](std::string_view entry, std::string_view value) {
    auto worker = parse_row<v1::Worker>(table::worker, value);
    if (request.active_only() && worker.state() != v1::WORKER_STATE_ACTIVE) return true;
    if (response.workers_size() == static_cast<int>(*limit) || bytes >= page_bytes_max) {
      has_more = true;
      return false;
    }
    last = read_u64(entry, 0);
    bytes += worker.spec().metadata().size();
    *response.add_workers() = std::move(worker);
    return true;
  });
  for (auto& worker : *response.mutable_workers()) complete(tables, worker);
  if (has_more) response.set_next_after_id(last);
  return response;
}

v1::StatusResponse summarize(const table_reader& tables) {
  v1::StatusResponse response;
  counts_by_type by_type;
  response.mutable_plans_by_state()->Resize(v1::PlanState_ARRAYSIZE, 0);
  const auto add_counter = [&](std::string_view name, std::uint64_t positive) {
    const auto state = static_cast<unsigned char>(name[1]);
    if (name[0] == 't' && v1::TaskState_IsValid(state)) {
      auto& counts = by_type[std::string{name.substr(2)}];
      if (counts.by_state_size() == 0) counts.mutable_by_state()->Resize(v1::TaskState_ARRAYSIZE, 0);
      counts.set_by_state(state, positive);
    } else if (name[0] == 'p' && v1::PlanState_IsValid(state)) {
      response.set_plans_by_state(state, positive);
    } else if (name[0] == 'w') {
      if (state == v1::WORKER_STATE_ACTIVE) response.set_workers_active(static_cast<std::uint32_t>(positive));
      if (state == v1::WORKER_STATE_DRAINING) response.set_workers_draining(static_cast<std::uint32_t>(positive));
      if (state == v1::WORKER_STATE_LOST) response.set_workers_lost(static_cast<std::uint32_t>(positive));
    }
  };
  for (const char* const kind : {"p", "t", "w"}) for_each_counter(tables, kind, add_counter);
  count_queued(tables, by_type);
  response.set_parked_tasks(tables.size(table::parked));
  constexpr int parked_rows_max = 100'000;
  int parked_rows = 0;
  scan_prefix(tables, table::parked, {}, [&](std::string_view, std::string_view needs_operator) {
    if (!needs_operator.empty()) response.set_stalled_tasks(response.stalled_tasks() + 1);
    return ++parked_rows < parked_rows_max;
  });
  response.set_lost_work_tasks(tables.size(table::lost_work));
  for (auto& [type, counts] : by_type) {
    counts.set_type(type);
    *response.add_tasks() = std::move(counts);
  }
  if (const event_span events = stored_events(tables); events.count() != 0) {
    response.set_event_seq_first(events.first);
    response.set_event_seq_last(events.end - 1);
  }
  // Subscribers may have a cursor among the numbers that a restore has skipped.
  response.set_event_seq_last(std::max(response.event_seq_last(), event_numbering{tables}.last_skipped()));
  return response;
}

void add_limits(const table_reader& tables, const usage_report& usage, v1::StatusResponse& status) {
  if (const auto start = first_key(tables, table::schedule_due))
    status.set_next_schedule_unix_ms(static_cast<std::int64_t>(read_u64(*start, 0)));
  if (tables.size(table::limit) + tables.size(table::limit_key) != 0) add_usage(tables, usage, status);
}

}  // namespace hive::core
