#pragma once

#include <cstddef>

#include "base/argument_limits.hpp"
#include "core/records/definition_rows.hpp"
#include "core/tables/keys.hpp"
#include "core/tables/table.hpp"
#include "hive/v1/schedule.pb.h"

namespace hive {

/// A request to the ledger ends with the firing that brings its weight to this, so that it makes a short commit.
inline constexpr std::size_t request_weight_max = 1'000;

/// Estimates what one firing writes, as a number of small tasks, from the size of the stored task or plan.
inline std::size_t firing_weight(const core::table_reader& tables, const v1::Schedule& schedule) {
  const std::size_t bytes = tables.get(core::table::schedule_work, core::key{}.u64(schedule.id())).value_or("").size();
  if (const v1::DefinitionCall& call = schedule.spec().definition(); schedule.spec().has_definition()) {
    if (bytes > inline_arguments_bytes_max) return request_weight_max;
    const auto head = core::read_definition_head(tables, call.name()).value_or(v1::DefinitionHead{});
    for (const auto& stored : head.versions()) {
      if (stored.definition().version() == call.version()) return 1 + stored.definition().step_count();
    }
    return 1 + head.newest().step_count();
  }
  constexpr std::size_t step_bytes_min = 48;
  constexpr std::size_t task_bytes_per_weight = 4'096;
  return 1 + bytes / (schedule.spec().has_plan() ? step_bytes_min : task_bytes_per_weight);
}

}  // namespace hive
