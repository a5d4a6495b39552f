#include "core/explain/hung_attempts.hpp"

#include <string>

#include "core/explain/worker_fit.hpp"
#include "core/records/record_reader.hpp"
#include "core/views/array_views.hpp"

namespace hive::core {

void explain_hangs(const table_reader& tables, task_id id, const std::function<hung_attempts(worker_id)>& hung_of,
                   v1::ExplainTaskResponse& answer) {
  constexpr int workers_named_max = 5;
  const auto status = views::read_status(tables, id.value);
  if (!status) return;
  const bool is_waiting = status->state() == v1::TASK_STATE_QUEUED || views::read_startable_items(tables, *status) > 0;
  const auto signature = is_waiting ? views::read_signature(tables, status->signature_id()) : std::nullopt;
  int workers_named = 0;
  tables.scan(table::worker, {}, [&](std::string_view at, std::string_view value) {
    const hung_attempts hung = hung_of(worker_id{read_u64(at, 0)});
    if (hung.empty()) return true;
    const v1::WorkerSpec worker = views::parse_record<v1::Worker>(table::worker, value).value().spec();
    const std::string name = "Worker '" + worker.name() + "'";
    if (const auto own = hung.lower_bound({id, attempt{}}); own != hung.end() && own->first == id) {
      answer.add_details(name + " was asked to stop attempt " + std::to_string(own->second.value) +
                         ", but still runs it: the handler may be hung.");
    } else if (signature && workers_named < workers_named_max && views::lacks(*signature, worker).empty()) {
      ++workers_named;
      answer.add_details(name + " has hung handlers in " + std::to_string(hung.size()) + " of its " +
                         std::to_string(worker.slots()) + " slots, such as that of " + to_string(hung.begin()->first) +
                         ": restart it to free them.");
    }
    return true;
  });
}

}  // namespace hive::core
