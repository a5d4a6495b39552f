#pragma once

#include <cstdint>
#include <string>
#include <string_view>

#include "base/result.hpp"
#include "core/expr/budget.hpp"
#include "core/expr/value.hpp"

namespace hive::expr {

/// How deep lists and maps may stand in each other in JSON that is read.
constexpr std::size_t json_depth_max = 64;

/// Numbers without `.` and `e` are integers, others doubles. They may have any size, and keep their spelling.
/// invalid_argument, with the byte it is about: no JSON (RFC 8259) or not UTF-8, a key twice, deeper than
/// json_depth_max. resource_exhausted: more work than `cost` has left, or a value larger than it has room for. The
/// value does not count as live yet.
result<value> read_json(std::string_view text, budget& cost);

/// Null where read_json() gives an error. The second form has a widened budget of its own.
value read_json_or_null(std::string_view text, budget& cost);
value read_json_or_null(std::string_view text);

/// Also reads what write_json() has written as whole_double::stored.
result<value> read_stored_json(std::string_view text, budget& cost);
/// The same for the stored items of an array. A number has only the spelling that follows it, and maps keep their
/// order.
result<value> read_item_row(std::string_view text, budget& cost);

/// How a double without a fraction is written.
enum class whole_double : std::uint8_t {
  plain,       // 2, for people and programs
  with_point,  // 2.0, which read_json() takes for a double again
  stored,      // as with_point, with `~"TEXT"` after each spelled value; only for read_stored_json()
  by_value,    // as plain, but without spellings and with sorted keys, so that equal values give equal text
};

/// Without spaces, maps in their value::key_order(), doubles as ECMAScript's Number::toString writes them.
/// A spelled number keeps its spelling if JSON allows it.
std::string write_json(const value& what, whole_double form = whole_double::plain);

}  // namespace hive::expr
