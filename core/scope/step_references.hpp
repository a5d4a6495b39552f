#pragma once

#include <cstdint>
#include <set>
#include <string>
#include <string_view>
#include <vector>

#include "core/tables/table.hpp"
#include "hive/v1/plan.pb.h"

/// Finds the steps whose files or values a step refers to. docs/reference/rules/plans.md lists the ways to do so.
namespace hive::core {

/// The start of HIVE_INPUTS_DIR and HIVE_INPUTS_INDEX.
inline constexpr std::string_view inputs_variable_prefix = "HIVE_INPUTS_";

/// For JSON text that begins with `HIVE_INPUTS_`: the name in `HIVE_INPUTS_DIR/NAME`, or nothing if it is not literal.
std::string input_name_at(std::string_view text);

/// The names of those steps. The templates of `spec` may have been filled in.
std::set<std::string> referenced_steps(const v1::TaskSpec& spec, const v1::PlanStep& step);

/// The steps whose files or values an expression reads. Empty if the text is no expression.
std::set<std::string> steps_read_by(const std::string& expression);

/// The steps whose files or values the templates of a task read, other than through `steps.NAME.item` or for its title.
std::set<std::string> steps_read_as_a_whole(v1::TaskSpec written);

/// Whether a template of a step reads `steps.NAME.files` of the step `name`.
bool reads_files_of(const v1::TaskSpec& spec, const v1::PlanStep& step, const std::string& name);
/// Whether a plan's result or outputs read `steps.NAME.files` of the step `name`.
bool reads_files_of(const v1::PlanSpec& plan, const std::string& name);

/// Whether a template in the payload or files of an array's shared spec reads the item, or the earlier item that it
/// continues.
bool inserts_item(const v1::TaskSpec& shared);

struct unreferenced_need {
  std::uint64_t task = 0;
  std::string name;
};

/// The other needs of the stored step `task`, which only have to end before it.
std::vector<unreferenced_need> unreferenced_needs(const table_reader& tables, std::uint64_t task);

}  // namespace hive::core
