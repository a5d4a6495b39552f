#pragma once

#include <cstddef>
#include <cstdint>
#include <optional>

#include "base/ids.hpp"
#include "core/state/machine_state.hpp"

/// Internal to core: shares the signature table between clients (docs/internals/fairness.md).
///
/// Each outermost task or plan has a budget of `signatures_max` signatures, and the table holds several budgets. A
/// signature is charged to the owner that brings it into use, until that owner ends.
namespace hive::core {

/// Who asks for a signature.
struct signature_asker {
  task_id owner = {};        // not set: it has no id yet, or nothing is charged
  bool is_accepted = false;  // part of a plan or function that is already running
};

/// The asker of a task or plan that is being created. `id` is not set if it has none yet.
signature_asker asker_of_new(const context& on, task_id id);
/// The asker of an existing task. Without `id`, a task that stands alone has no owner.
signature_asker asker_of_task(const context& on, const v1::TaskStatus& status, task_id id = {});

/// Whether `count` more signatures stay within `signatures_max`. If so, anyone may have them.
bool is_below_signatures_max(const context& on, std::size_t count);
/// resource_exhausted, without a field, if the asker may not bring `count` more signatures into use.
std::optional<error> check_signature_budget(const context& on, const signature_asker& asker, std::size_t count);
/// Like check_signature(), for an existing task that is about to get the requirements of `spec`.
std::optional<error> check_changed_signature(const context& on, const v1::TaskStatus& status, const v1::TaskSpec& spec);
/// Whether the task may have a new resource class although others have filled the table.
bool has_budget_for_class(const context& on, task_id id, const v1::TaskStatus& status);

/// Whether the task that has just taken this signature is its only user.
bool needs_charge(const context& on, std::uint32_t signature);
/// Charges one signature to the asker's owner, if it has one.
void charge_signature(context& on, const signature_asker& asker);
/// Charges the signature of a new task, if needs_charge(). `id`: the task, or the plan if the task is a step.
void charge_new_task(context& on, task_id id, const v1::TaskStatus& status);
/// The task or plan has ended or is erased, so nothing is charged to it any more.
void release_signature_charge(context& on, task_id owner);

/// resource_exhausted if interning this spec would go over limits.signatures_max.
std::optional<error> check_signature(const context& on, const v1::TaskSpec& spec);

}  // namespace hive::core
