#pragma once

#include <cstdint>
#include <string>
#include <vector>

#include "hive/v1/task.pb.h"
#include "plan_files/argo/fields.hpp"
#include "plan_files/argo/scope.hpp"

namespace hive::plan_files {

/// What a step is run for: withItems, withParam or withSequence.
struct argo_loop {
  enum class kind { none, list, range, computed };
  kind type = kind::none;
  std::vector<json> items;  // of a list
  std::int64_t first = 0;   // of a range
  std::int64_t last = 0;
  std::string expression;  // computed: gives the list when the plan runs
};

/// Throws refusal for a mistake, and argo_unsupported for items that a plan cannot have.
argo_loop read_argo_loop(const argo_map& call, const argo_scope& scope);

/// The items, if the file says them and there are at most `items_max`. Throws argo_unsupported otherwise.
std::vector<json> written_items(const argo_loop& loop, std::size_t items_max);

/// The items of an array; with a `condition` about `item`, those for which it holds.
v1::FanOut to_fan_out(const argo_loop& loop, const std::string& condition);

}  // namespace hive::plan_files
