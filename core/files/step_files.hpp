#pragma once

#include <string>

#include "base/result.hpp"
#include "core/expr/scope.hpp"
#include "core/state/machine_state.hpp"

/// Files in the templates of steps.
namespace hive::core {

/// Evaluates the paths of the outputs, and lists the files that the filled payload names.
result<void> fill_files(const context& on, expr::scope& names, expr::budget& cost, v1::TaskSpec& spec);

/// If `items` is the reference to a tree, replaces it by a JSON list with an item for each file that is not hidden.
/// Each file becomes a tree of its own, which the plan holds, so that an item does not depend on the other files.
result<void> list_files_as_items(context& on, std::string& items);

/// Whether an input that is the same for all items of an array is a folder with parts, which not every worker can read.
bool has_input_with_parts(const context& on, expr::scope& names, const v1::TaskSpec& spec);

}  // namespace hive::core
