#include "core/explain/hung_attempts.hpp"

#include <algorithm>
#include <string>

#include "core/explain/worker_fit.hpp"
#include "core/records/record_reader.hpp"
#include "core/tables/scans.hpp"
#include "core/views/array_views.hpp"
#include "core/views/worker_resources.hpp"

namespace hive::core {
namespace {

/// Adds the stored record to the live fields. False if there is none.
bool merge_stored_worker(const table_reader& tables, v1::Worker& worker) {
  const auto stored = views::read_record<v1::Worker>(tables, table::worker, key{}.u64(worker.id()));
  if (stored) worker.MergeFrom(*stored);
  return stored.has_value();
}

bool loses_slots(const v1::Worker& worker) { return worker.is_blocked() || !worker.hung().empty(); }

}  // namespace

std::string describe_lost_slots(const v1::Worker& worker) {
  const std::string name = "Worker '" + worker.spec().name() + "'";
  if (worker.is_blocked()) return name + " is blocked by one of its tasks, and can start no other.";
  return name + " has hung handlers in " + std::to_string(worker.hung_size()) + " of its " +
         std::to_string(worker.spec().slots()) + " slots, such as that of " +
         to_string(task_id{worker.hung(0).task_id()}) + ": restart it to free them.";
}

void explain_hangs(const table_reader& tables, task_id id, std::vector<v1::Worker> unhealthy,
                   v1::ExplainTaskResponse& answer) {
  constexpr int workers_named_max = 5;
  const auto status = views::read_status(tables, id.value);
  if (!status) return;
  const bool is_waiting = status->state() == v1::TASK_STATE_QUEUED || views::read_startable_items(tables, *status) > 0;
  const auto signature = is_waiting ? views::read_signature(tables, status->signature_id()) : std::nullopt;
  const bool is_held = status->state() == v1::TASK_STATE_LEASED || status->state() == v1::TASK_STATE_RUNNING;
  int workers_named = 0;
  for (v1::Worker& worker : unhealthy) {
    if (!merge_stored_worker(tables, worker)) continue;
    const auto own = std::ranges::find(worker.hung_handlers(), id.value, &v1::HungHandler::task_id);
    const bool is_awaited = signature && views::lacks(*signature, worker.spec()).empty();
    if (own != worker.hung_handlers().end()) {
      const std::string step = own->step().empty() ? "" : "the step '" + own->step() + "' of ";
      answer.add_details("Worker '" + worker.spec().name() + "' was asked to stop " + step + "attempt " +
                         std::to_string(own->attempt()) + ", but still runs it: the handler may be hung.");
    } else if (is_held && status->worker_id() == worker.id() && worker.is_blocked()) {
      answer.add_details(describe_lost_slots(worker));
    } else if (is_awaited && loses_slots(worker) && workers_named < workers_named_max) {
      ++workers_named;
      answer.add_details(describe_lost_slots(worker));
    }
  }
}

std::vector<v1::Worker> find_delaying_workers(const table_reader& tables, std::vector<v1::Worker> unhealthy) {
  std::erase_if(unhealthy,
                [&](v1::Worker& worker) { return !loses_slots(worker) || !merge_stored_worker(tables, worker); });
  if (unhealthy.empty()) return {};
  std::vector<v1::Signature> waiting;
  scan_prefix(tables, table::counter, "r", [&](std::string_view name, std::string_view ready) {
    if (auto signature = read_u64(ready, 0) == 0 ? std::nullopt : views::read_signature(tables, read_u32(name, 1)))
      waiting.push_back(*std::move(signature));
  });
  std::erase_if(unhealthy, [&](const v1::Worker& worker) {
    const std::uint32_t used =
        views::count_slot_leases(tables, worker) + static_cast<std::uint32_t>(worker.hung_size());
    if (!worker.is_blocked() && used != worker.spec().slots())
      return used < worker.spec().slots();  // it has a free slot, or else prefetched tasks that wait
    const auto is_served = [&](const v1::Signature& one) { return views::serves_but_for_resources(worker, one); };
    return worker.state() != v1::WORKER_STATE_ACTIVE || std::ranges::none_of(waiting, is_served);
  });
  return unhealthy;
}

}  // namespace hive::core
