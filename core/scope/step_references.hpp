#pragma once

#include <cstdint>
#include <set>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "core/tables/table.hpp"
#include "hive/v1/plan.pb.h"

/// Finds the steps whose files or values a step refers to. docs/reference/cache-keys.md lists the ways to do so.
namespace hive::core {

/// The start of HIVE_INPUTS_DIR and HIVE_INPUTS_INDEX.
inline constexpr std::string_view inputs_variable_prefix = "HIVE_INPUTS_";

/// For JSON text that begins with `HIVE_INPUTS_`: the name in `HIVE_INPUTS_DIR/NAME`, or nothing if it is not literal.
std::string input_name_at(std::string_view text);

/// The names of those steps. The templates of `spec` may have been filled in.
std::set<std::string> referenced_steps(const v1::TaskSpec& spec, const v1::PlanStep& step);

/// The steps whose files or values an expression reads. Empty if the text is no expression.
std::set<std::string> steps_read_by(const std::string& expression);

/// The steps whose files or values the templates of a task read, other than those of single items, or for its title.
std::set<std::string> steps_read_as_a_whole(v1::TaskSpec written);

/// The steps whose `item_files` the templates of a task read.
std::set<std::string> steps_read_by_item_files(const v1::TaskSpec& written);

/// Whether a template of a step reads the `files` or `item_files` of the step `name`.
bool reads_files_of(const v1::TaskSpec& spec, const v1::PlanStep& step, const std::string& name);
/// Whether a plan's result or outputs read the `files` or `item_files` of the step `name`.
bool reads_files_of(const v1::PlanSpec& plan, const std::string& name);

/// Whether a template in the payload or files of an array's shared spec reads the item, or the earlier item that it
/// continues.
bool inserts_item(const v1::TaskSpec& shared);

/// Whether the value that a task has returned holds a file, within the nested `members` if there are any.
bool value_holds_file(const v1::TaskResult& left, std::span<const std::string> members = {});

/// Whether an item of the stored step `array_step` takes a file from its earlier item in the step `source`.
bool takes_file_from(const table_reader& tables, std::uint64_t array_step, const std::string& source,
                     std::uint64_t earlier_item);

struct unreferenced_need {
  std::uint64_t task = 0;
  std::string name;
};

/// The steps whose runs the key of the stored step `task` covers: the needs that it does not refer to, and the steps
/// that it refers to without getting a file. Its lister, and a skipped step or empty array whose files it names, are
/// replaced by their own such steps. A step that has not ended is left out if it can still hand over a file.
std::vector<unreferenced_need> unreferenced_needs(const table_reader& tables, std::uint64_t task);

}  // namespace hive::core
