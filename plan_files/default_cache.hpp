#pragma once

#include <cstddef>
#include <optional>
#include <set>
#include <string>

#include "base/packed_plan.hpp"

namespace hive::plan_files {

/// Removes the cache from those of the named steps that have no outputs, and whose result nothing in the plan reads.
/// Such a step works only by side effects, which a hit would leave out.
void uncache_side_effects(std::set<std::string> names, packed_plan& plan);

struct value_reader {
  std::size_t index = 0;
  std::string need;
  std::string between = {};  // the step whose files the reader takes, if it does not depend on `need` directly
  std::string input = {};    // an external parameter that the reader names, if `need` hands it files
};

/// An uncached command that reads what one of the named cached commands without outputs prints, other than as its list
/// of items. That command may be a load, whose work a hit leaves out.
std::optional<value_reader> find_reader_of_cached_value(const std::set<std::string>& names, const packed_plan& plan);

/// A cached step that can hit after an uncached command has run. That command lists its
/// items from data that hive does not see, is needed by a step whose files it takes, or may write to its external
/// input. The second case is also the shape of a correct plan, so a step with its own `cache` key is left out there.
std::optional<value_reader> find_spared_reader(const std::set<std::string>& cached_by_default, const packed_plan& plan);

}  // namespace hive::plan_files
