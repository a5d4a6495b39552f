#include "core/admission/signature_budget.hpp"

#include <algorithm>
#include <string>
#include <utility>

#include "core/records/failed_timers.hpp"
#include "core/records/family_rows.hpp"
#include "core/records/signature_charges.hpp"

namespace hive::core {
namespace {

// All of these are part of the rules, and relative to signatures_max.
/// The table holds so many full budgets, including those of owners that have ended.
constexpr std::uint64_t full_budgets_max = 10;
/// The rest of the table, up to this size, is reserved for small budgets.
constexpr std::uint64_t table_budgets_max = 15;
constexpr std::uint64_t small_budgets_per_full = 100;

constexpr const char* combinations =
    " different combinations of type, queue, capabilities, worker labels and resources";

std::uint64_t charge_of(const context& on, task_id owner) {
  return static_cast<std::uint64_t>(on.state.counters.value(signature_charge_counter(owner.value)));
}

std::uint64_t charged_owners(const context& on) {
  return static_cast<std::uint64_t>(on.state.counters.value(charged_owners_counter));
}

/// A detached child can outlive its root, and then stands for itself.
task_id root_or_self(const context& on, task_id root, task_id self) {
  return root == self || is_unfinished(on.tables, root) ? root : self;
}

error exhausted(std::string message) { return {errc::resource_exhausted, std::move(message), {}}; }

error table_is_full(std::uint64_t count, const std::string& consequence) {
  return exhausted("the stored tasks have " + std::to_string(count) + combinations + consequence +
                   "; purge finished tasks or plans that use many combinations, then retry");
}

std::optional<error> check_spec_signature(const context& on, const v1::TaskStatus* status, const v1::TaskSpec& spec) {
  if (is_below_signatures_max(on, 1) || on.state.signatures.has_tasks(signature_table::canonical(spec)))
    return std::nullopt;
  auto failure = check_signature_budget(on, status != nullptr ? asker_of_task(on, *status) : asker_of_new(on, {}), 1);
  if (failure) failure->field = "type";
  return failure;
}

}  // namespace

signature_asker asker_of_new(const context& on, task_id id) {
  if (on.family == nullptr) return {id, /*is_accepted=*/false};
  return {root_or_self(on, task_id{on.family->root_task_id()}, id), /*is_accepted=*/true};
}

signature_asker asker_of_task(const context& on, const v1::TaskStatus& status, task_id id) {
  const task_id root{find_family_place(on.tables, id.value, status).root_task_id()};
  return {root_or_self(on, root, status.plan_id() != 0 ? task_id{status.plan_id()} : id), root.is_set()};
}

bool is_below_signatures_max(const context& on, std::size_t count) {
  return on.state.signatures.in_use() + count <= on.state.limits.signatures_max;
}

std::optional<error> check_signature_budget(const context& on, const signature_asker& asker, std::size_t count) {
  const std::uint64_t budget = on.state.limits.signatures_max;
  const std::uint64_t charge = charge_of(on, asker.owner);
  if (charge + count > budget) {
    return exhausted("one plan or function can use at most " + std::to_string(budget) + combinations +
                     "; put what differs between its tasks into their payload, or split it");
  }
  if (!asker.is_accepted && charge == 0 && charged_owners(on) >= budget) {
    return exhausted("unfinished tasks and plans have reached the limit of " + std::to_string(budget) + combinations +
                     "; retry when some have finished, or cancel some");
  }
  const std::uint64_t in_use = on.state.signatures.in_use() + count;
  if (in_use > table_budgets_max * budget) return table_is_full(table_budgets_max * budget, ", which is the limit");
  const std::uint64_t small_budget = std::max<std::uint64_t>(1, budget / small_budgets_per_full);
  if (in_use > full_budgets_max * budget && charge + count > small_budget) {
    return table_is_full(full_budgets_max * budget,
                         " or more, so one plan or function can add only " + std::to_string(small_budget));
  }
  return std::nullopt;
}

std::optional<error> check_signature(const context& on, const v1::TaskSpec& spec) {
  return check_spec_signature(on, nullptr, spec);
}

std::optional<error> check_changed_signature(const context& on, const v1::TaskStatus& status,
                                             const v1::TaskSpec& spec) {
  return check_spec_signature(on, &status, spec);
}

bool has_budget_for_class(const context& on, task_id id, const v1::TaskStatus& status) {
  // A task can do without a class, so classes stay well away from the limits at which work is refused.
  const std::uint64_t budget = on.state.limits.signatures_max;
  return on.state.signatures.in_use() < full_budgets_max * budget / 2 && charged_owners(on) < budget / 2 &&
         charge_of(on, asker_of_task(on, status, id).owner) < budget / small_budgets_per_full;
}

bool needs_charge(const context& on, std::uint32_t signature) {
  const signature_table::entry& taken = on.state.signatures.at(signature);
  return taken.tasks->value == 1 && taken.limited_in_use == 0;
}

void charge_signature(context& on, const signature_asker& asker) {
  if (!asker.owner.is_set()) return;
  if (charge_of(on, asker.owner) == 0) on.state.counters.add(charged_owners_counter, 1);
  on.state.counters.add(signature_charge_counter(asker.owner.value), 1);
}

void charge_new_task(context& on, task_id id, const v1::TaskStatus& status) {
  if (needs_charge(on, status.signature_id())) charge_signature(on, asker_of_new(on, id));
}

void release_signature_charge(context& on, task_id owner) {
  const std::uint64_t charge = charge_of(on, owner);
  if (charge == 0) return;
  on.state.counters.add(signature_charge_counter(owner.value), -static_cast<std::int64_t>(charge));
  on.state.counters.add(charged_owners_counter, -1);
}

}  // namespace hive::core
