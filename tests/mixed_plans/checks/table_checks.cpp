#include "tests/mixed_plans/checks/table_checks.hpp"

#include <set>
#include <string>

#include "core/checker/check.hpp"
#include "core/queries/queries.hpp"

namespace hive::test::mixed {
namespace {

template <class Response>
void require_answer(const result<Response>& response, const std::string& query, std::uint64_t id) {
  if (!response) throw check_failure{concat({query, " fails for ", id_text(id), ": ", response.failure().message})};
}

}  // namespace

void check_tables(const simulated_node& node) {
  const v1::CheckResponse checked = core::check(node.tables());
  if (!checked.violations().empty()) throw check_failure{"the checker says: " + checked.violations(0)};
  if (node.tables().size(core::table::failed_timer) != 0) throw check_failure{"a timer is set aside"};
}

void check_queries(const simulated_node& node) {
  const auto liveness = [](worker_id) { return core::worker_liveness{true, 1}; };
  for (const auto& [id, status] : node.tasks()) {
    require_answer(core::explain_task(node.tables(), task_id{id}, node.now(), liveness), "explain", id);
    if (!status.is_plan_parent()) continue;
    v1::GetPlanStatusRequest request;
    request.set_plan_id(id);
    request.set_with_steps(true);
    require_answer(core::get_plan_status(node.tables(), request), "plan status", id);
  }
}

void check_nothing_is_left(const world& on) {
  using core::table;
  const auto left = on.node.tasks();
  for (const auto& [id, status] : left) on.log.lines.push_back(id_text(id) + " is left: " + status.ShortDebugString());
  if (!left.empty()) throw check_failure{"tasks are left after their retention"};
  if (on.store.object_count() != 0) throw check_failure{"the store has objects after everything was purged"};
  const std::set<table> lasting{table::meta,  table::counter,    table::event,    table::timer,      table::signature,
                                table::limit, table::definition, table::fair_key, table::bulk_change};
  for (std::size_t index = 0; index < core::table_count; ++index) {
    const auto where = static_cast<table>(index);
    if (!lasting.contains(where) && on.node.tables().size(where) != 0)
      throw check_failure{concat({"the table ", core::table_names.at(index), " has rows after everything was purged"})};
  }
}

}  // namespace hive::test::mixed
