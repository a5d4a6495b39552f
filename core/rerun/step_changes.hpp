#pragma once

#include <cstdint>
#include <map>
#include <string>

#include "core/rerun/stored_plan.hpp"

namespace hive::core {

/// Compares the steps of a new plan with those of the same name in an earlier one.
///
/// Both versions of a step are filled in with the earlier plan's results and with their own plan's arguments, and are
/// compared by the key of the step cache. So ids, times, titles, retries, timeouts and queues make no difference. What
/// the key does not cover, or what differs from item to item, is compared as written, with the parameters that it
/// names.
class step_changes {
 public:
  /// The definitions of `next` have been linked. All three must outlive this.
  step_changes(const table_reader& tables, const stored_plan& earlier, const plan_draft& next);

  /// Why the earlier step's outcome does not hold for the new step, given equal needs; empty if it does.
  std::string find(std::uint32_t earlier_index, const v1::TaskStatus& earlier_status, std::uint32_t next_index);

 private:
  /// One of the two plans.
  struct version {
    const plan_draft& draft;
    v1::PlanSpec spec;  // the earlier plan's, with this version's arguments
    std::map<std::uint32_t, std::size_t> document_ids = {};
  };
  struct fingerprint;

  fingerprint fingerprint_of(version& plan, const v1::PlannedStep& planned, std::uint64_t earlier_task,
                             const v1::TaskStatus& earlier_status);
  /// Equal for documents that have the same content, including the documents that they run.
  std::size_t document_id(version& plan, std::uint32_t number);

  const table_reader& tables_;
  const stored_plan& earlier_;
  version old_;
  version new_;
  std::map<std::string, std::size_t> ids_by_content_;
};

}  // namespace hive::core
