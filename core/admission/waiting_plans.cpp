#include "core/admission/waiting_plans.hpp"

#include <algorithm>

#include "core/admission/admission.hpp"
#include "core/admission/reservations.hpp"

namespace hive::core {
namespace {

/// A plan stands at each key that it asks for.
void stand_at_keys(const signature_table::entry& signature, const ready_place& place) {
  const auto& asks = signature.asks;
  std::for_each(asks.begin() + 1, asks.end(), [&](const signature_table::ask& one) { one.key->plans.insert(place); });
  add_waiter(signature, place);
}

/// Calls `visit` with the signature and the place of each plan that waits for its limits.
template <class Visitor>
void for_each_waiting_plan(const machine_state& state, const table_reader& tables, const Visitor& visit) {
  tables.scan(table::plan_line, {}, [&](std::string_view row, std::string_view) {
    v1::TaskStatus parent;
    // The checker reports a row without a parent. It must not keep the node from loading its caches.
    if (read_message(tables, table::task_status, row.substr(4), parent))
      visit(state.signatures.at(parent.signature_id()), place_of_plan(row));
    return true;
  });
}

}  // namespace

void put_plan_line(context& on, task_id parent, const v1::TaskStatus& status) {
  const ready_place place = place_of_plan(parent, status);
  on.tables.put(table::plan_line, plan_line_key(place), {});
  const signature_table::entry& signature = on.state.signatures.at(status.signature_id());
  stand_at_keys(signature, place);
  count_limit_waiters(on.state, signature, 1);
}

void erase_plan_line(context& on, task_id parent, const v1::TaskStatus& status) {
  const ready_place place = place_of_plan(parent, status);
  on.tables.erase(table::plan_line, plan_line_key(place));
  const signature_table::entry& signature = on.state.signatures.at(status.signature_id());
  for (const signature_table::ask& one : signature.asks) one.key->plans.erase(place);
  remove_waiter(signature, place);
  count_limit_waiters(on.state, signature, ~std::uint64_t{0});
  cancel_reservations(on, signature, parent);
}

void load_plan_line(machine_state& state, const table_reader& tables) {
  state.opened_keys.clear();
  for_each_waiting_plan(state, tables, [&](const signature_table::entry& signature, const ready_place& place) {
    stand_at_keys(signature, place);
    count_limit_waiters(state, signature, 1);
  });
}

void stand_plans_at_keys(machine_state& state, const table_reader& tables) {
  for_each_waiting_plan(state, tables, stand_at_keys);
}

}  // namespace hive::core
