#pragma once

#include <string>
#include <string_view>
#include <vector>

#include "base/ids.hpp"
#include "core/expr/value.hpp"
#include "core/tables/table.hpp"
#include "hive/v1/plan.pb.h"

/// The cache key of a step or item. tests/core/files/cache_key_fields_test.cpp declares
/// for every field whether the key covers it.
namespace hive::core {

/// The key of a step or an item, with its parts and the variables that it withholds. `filled` is its spec after
/// templates. The step, or the item's array, must have its lineage (core/files/lineage.hpp).
v1::CacheStatus cache_key_of(const table_reader& tables, task_id id, const v1::TaskStatus& status,
                             const v1::TaskSpec& filled, const v1::PlanStep& step);

/// The names of the parts in which two keys differ. Empty if release 1.1.0 has made one of them.
std::vector<std::string> differing_parts(std::string_view key_parts, std::string_view other);

/// The item as it counts for a key: without the attempts of earlier items, and optionally without its position prefix.
std::string item_for_key(const expr::value& item, const v1::Lineage& array, bool keeps_prefix);

/// A digest of the outcomes of the earlier items that an item gets through `items_of`.
std::string digest_of_earlier_items(const table_reader& tables, task_id id, const v1::TaskStatus& item,
                                    bool is_side_effects_only);

/// What a task has done, for a later step that does not get its whole result: Lineage.work, or else its outcome.
const std::string& work_done_by(const v1::Lineage& task);

/// What the needs of a step or an item may have left in a shared folder. The step must record its `side_effects`.
std::string side_effects_of(const table_reader& tables, task_id id, const v1::TaskStatus& status);

/// Whether the text has the name, other than as the start of a longer name.
bool mentions_name(std::string_view text, std::string_view name);

/// Whether the payload names the variable, or `cache.vary` lists it.
bool reads_variable(const v1::TaskSpec& spec, std::string_view name);

/// Whether the key describes the work that its task has done.
inline bool is_key_reliable(const v1::CacheStatus& cache) {
  return !cache.has_other_source() && !cache.has_changed_needs() && cache.unverified_input().empty() &&
         cache.changed_input().empty();
}

}  // namespace hive::core
