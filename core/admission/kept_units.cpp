#include "core/admission/kept_units.hpp"

#include <algorithm>
#include <string>
#include <utility>

#include "core/admission/admission.hpp"
#include "core/admission/task_index.hpp"
#include "core/records/record_reader.hpp"
#include "core/scope/array_rows.hpp"
#include "core/validation/text_rules.hpp"

namespace hive::core {
namespace {

using limit_list = google::protobuf::RepeatedPtrField<v1::LimitUse>;

std::uint32_t total_of(const context& on, const std::string& limit) {
  return on.state.signatures.limits().bounds_of_row(total_row(limit)).max_running;
}

/// Whether the key has a concurrency limit, and not only a rate.
bool is_concurrency_limit(const context& on, const v1::LimitUse& use) {
  return on.state.signatures.limits().bounds_of_row(key_row(use.name(), use.key())).max_running != 0 ||
         total_of(on, use.name()) != 0;
}

bool has_concurrency_limit(const context& on, const limit_list& uses) {
  return std::any_of(uses.begin(), uses.end(), [&](const v1::LimitUse& use) { return is_concurrency_limit(on, use); });
}

/// The limits that the task keeps, or will keep when its attempt ends.
const limit_list& kept_limits_of(const context& on, const v1::TaskStatus& status) {
  return is_keeping_attempt(status) ? on.state.signatures.at(status.signature_id()).record.limits()
                                    : status.kept_units().limits();
}

/// Whether the task, whose attempt has just ended, takes its units along into its new state.
bool goes_on_keeping(const context& on, const v1::TaskStatus& status, v1::TaskState from) {
  if (is_final(status.state()) || status.reason() == v1::REASON_REPEATING) return false;
  const bool has_begun = from == v1::TASK_STATE_RUNNING || status.reason() != v1::REASON_LEASE_RETURNED;
  return (has_begun || status.has_kept_units()) &&
         has_concurrency_limit(on, on.state.signatures.at(status.signature_id()).record.limits());
}

void put_kept_row(context& on, task_id id, v1::TaskStatus& status) {
  const std::uint32_t signature = status.signature_id();
  on.tables.put(table::kept_units, key{}.u64(id.value), key{}.u32(signature));
  on.state.signatures.count_task(signature, 1, on.state.counters);  // keeps the signature's number
  take_limit_units(on, signature);
  if (!status.has_kept_units()) status.mutable_kept_units()->set_since_unix_ms(status.leased_unix_ms());
  *status.mutable_kept_units()->mutable_limits() = on.state.signatures.at(signature).record.limits();
}

void erase_kept_row(context& on, task_id id) {
  const key row = key{}.u64(id.value);
  const auto value = on.tables.get(table::kept_units, row);
  if (!value) return;
  const std::uint32_t signature = read_u32(*value, 0);
  on.tables.erase(table::kept_units, row);
  free_limit_units(on, signature);
  on.state.signatures.count_task(signature, -1, on.state.counters);
}

/// The array, plan or function that waits for this task; 0 if there is none.
std::uint64_t waiter_of(const context& on, const v1::TaskStatus& status) {
  if (views::is_item(status)) return read_array(on.tables, status.array_id()).task_id();
  if (status.plan_id() != 0) return status.plan_id();
  // A child that was retried after it had ended is on its own, but a sub-plan is retried by its step.
  return status.parent().is_detached() || (status.has_rerun() && !status.is_sub_plan()) ? 0 : status.parent().task_id();
}

/// Calls `visit` with the task `first` and each one that waits for it, until that returns true.
template <class Visitor>
bool find_upwards(const context& on, std::uint64_t first, const Visitor& visit) {
  for (std::uint64_t id = first; id != 0;) {
    const auto status = load_status(on, task_id{id});
    if (!status || is_final(status->state())) return false;
    if (visit(task_id{id}, *status)) return true;
    id = waiter_of(on, *status);
  }
  return false;
}

std::uint64_t units_in_limit(const limit_list& uses, const std::string& limit) {
  std::uint64_t units = 0;
  for (const v1::LimitUse& use : uses) units += use.name() == limit ? use.units() : 0;
  return units;
}

/// The key, or the limit's total, of which `use` needs units that are among `kept`. Empty if there is none.
std::string find_kept_row(const context& on, const limit_list& kept, const v1::LimitUse& use) {
  if (units_held(kept, use) != 0 && is_concurrency_limit(on, use)) return key_row(use.name(), use.key());
  const std::uint64_t units = units_in_limit(kept, use.name());
  const std::uint32_t total = total_of(on, use.name());
  return units != 0 && total != 0 && units + use.units() > total ? total_row(use.name()) : std::string{};
}

error kept_unit_refusal(const std::string& row, task_id keeper, awaited_work work) {
  const std::string other = work == awaited_work::child ? "the child" : "the receiver";
  const std::string way_out = work == awaited_work::child ? "detach the child" : "send instead of asking";
  return {errc::failed_precondition,
          other + " needs a unit of " + describe_key(row) + ", which workflow " + to_string(keeper) +
              " keeps while it waits for " + other + ", so they could deadlock; remove the limit from " + other + ", " +
              way_out + ", or turn off keep_limits",
          "limits"};
}

}  // namespace

void update_kept_units(context& on, task_id id, v1::TaskStatus& status, v1::TaskState from, bool was_keeping) {
  if (is_held(from)) {
    if (is_held(status.state())) return;
    return was_keeping && goes_on_keeping(on, status, from) ? put_kept_row(on, id, status) : status.clear_kept_units();
  }
  // An item that is set aside starts again like a new one, and needs room like one.
  const bool is_set_aside = views::is_item(status) &&
                            (status.reason() == v1::REASON_PLAN_PAUSED || status.reason() == v1::REASON_PLAN_PARALLEL);
  if (is_final(status.state()) || is_set_aside) release_kept_units(on, id, status);
}

void release_kept_units(context& on, task_id id, v1::TaskStatus& status) {
  if (!status.has_kept_units()) return;
  HIVE_ASSERT(status.state() != v1::TASK_STATE_QUEUED);  // it would start without units
  erase_kept_row(on, id);
  status.clear_kept_units();
}

void sign_as_keeper(context& on, task_id id, v1::TaskStatus& status) {
  if (on.state.signatures.at(status.signature_id()).record.has_kept_units()) return;
  stand_elsewhere(on, id, status, [&] { ask_for_limits(on, id, status, nullptr); });
}

void take_kept_units(context& on, task_id id, v1::TaskStatus& status) {
  v1::KeptUnits kept = std::move(*status.mutable_kept_units());
  status.clear_kept_units();
  stand_elsewhere(on, id, status, [&] { ask_for_limits(on, id, status, nullptr); });
  *status.mutable_kept_units() = std::move(kept);
  take_units(on, status);
  erase_kept_row(on, id);
}

bool is_below_keeper(const context& on, const v1::TaskStatus& status) {
  return find_upwards(on, waiter_of(on, status),
                      [&](task_id, const v1::TaskStatus& above) { return !kept_limits_of(on, above).empty(); });
}

std::optional<error> check_below_keepers(const context& on, task_id caller, const limit_list& asked,
                                         awaited_work work) {
  std::optional<error> failure;
  if (!has_concurrency_limit(on, asked)) return failure;
  find_upwards(on, caller.value, [&](task_id id, const v1::TaskStatus& status) {
    for (const v1::LimitUse& use : asked) {
      const bool is_template = use.key().find("${{") != std::string::npos;
      const std::string row = is_template ? std::string{} : find_kept_row(on, kept_limits_of(on, status), use);
      if (row.empty()) continue;
      failure = kept_unit_refusal(row, id, work);
      return true;
    }
    return false;
  });
  return failure;
}

std::optional<error> check_new_work_below_keepers(const context& on, const v1::TaskSpec& spec) {
  if (spec.limits().empty()) return std::nullopt;
  // A child is linked to its caller only after it has been created, and a plan's first steps have been decided by then.
  const auto plan = spec.plan_id() == 0 ? std::nullopt : load_status(on, task_id{spec.plan_id()});
  const bool is_being_called = on.called_by != nullptr && on.report != nullptr && !on.report->record().has_deliver() &&
                               (!plan || plan->created_unix_ms() == on.now);
  if (!is_being_called) return check_below_keepers(on, task_id{spec.plan_id()}, spec.limits());
  if (on.report->record().call().is_detached()) return std::nullopt;
  return check_below_keepers(on, task_id{on.report->task_id()}, spec.limits());
}

}  // namespace hive::core
