#pragma once

#include <cstddef>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "base/ids.hpp"
#include "core/records/journal_reader.hpp"
#include "hive/v1/plan.pb.h"

/// Which steps an operator can resolve. docs/internals/journals.md describes the cases.
namespace hive::core {

/// Whether this closed entry may have had an effect that it does not show: it has failed, or is a step that was
/// withdrawn or canceled after it had begun.
bool is_in_doubt(const v1::JournalEntry& entry);

/// The steps of a journal that are open, in doubt or resolved, apart from those that no retry reaches. With a `name`,
/// only those of that name.
std::vector<v1::JournalEntry> read_unsettled_steps(const table_reader& tables, task_id id, const v1::TaskStatus& status,
                                                   std::string_view name, std::size_t count_max);

/// failed_precondition if an operator cannot complete this step of the task's journal now, or with `fails`, fail it.
std::optional<error> check_resolvable(const table_reader& tables, task_id id, const v1::TaskStatus& status,
                                      const v1::JournalEntry& step, bool fails);

/// Warns of the first step that a retry of this ended task repeats, although its only try may have had its effect. With
/// `rerun_from`, the same for a rerun that keeps the entries before that number. Empty if there is no such step.
std::string warn_of_repeated_step(const table_reader& tables, task_id id, const v1::TaskStatus& status,
                                  std::optional<std::uint32_t> rerun_from = {});

/// failed_precondition if this step of a plan cannot be resolved, whatever the other steps have done.
std::optional<error> check_resolvable(const v1::PlanStep& step, const v1::TaskStatus& status);

}  // namespace hive::core
