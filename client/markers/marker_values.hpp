#pragma once

#include <cstddef>
#include <functional>
#include <optional>
#include <span>
#include <string>
#include <string_view>

#include "base/markers.hpp"
#include "base/result.hpp"
#include "hive/v1/task.pb.h"

// The values that markers stand for. They stay JSON text, so numbers keep their digits and objects their order.
namespace hive {

/// Whether the result is neither JSON nor missing.
bool is_raw_result(const v1::TaskResult& left);

/// A result as the HTTP API shows it: JSON as it is, other text as a string, and other bytes as {"base64": ...}. A
/// missing result is null.
std::string json_of_result(const v1::TaskResult& left);

/// What an item has returned, given its line of StepInput. Null unless the item has completed.
std::string json_of_item(std::string_view line);

/// Why the output of item `index` cannot be read although it has completed, given its line of StepInput. Else empty.
std::string output_error_of_item(std::string_view line, std::size_t index);

/// The index that a marker's path, which must not be empty, selects among `count` items. At least `count` if none.
std::size_t selected_item(const marker& values, std::size_t count);

/// Calls `visit` with each member of a valid JSON object, or each element of a list. An element has an empty key.
void visit_json_parts(std::string_view container,
                      const std::function<void(const std::string& key, std::string_view value)>& visit);

/// Calls `take` with the part of `value` that each marker's path selects, and stops at the first failure. A path that
/// does not exist gives invalid_argument. Reads each list or object at most twice, however many markers there are.
result<void> select_parts(std::string_view value, std::span<const marker* const> markers,
                          const std::function<result<void>(const marker&, std::string_view part)>& take);

}  // namespace hive
