#pragma once

#include <cstdint>
#include <span>
#include <string>
#include <string_view>

#include "base/result.hpp"
#include "core/expr/budget.hpp"
#include "core/expr/value.hpp"

namespace hive::expr {

/// What takes two values and needs both.
enum class binary_operator : std::uint8_t {
  less,
  less_or_equal,
  greater,
  greater_or_equal,
  equal,
  not_equal,
  in,
  add,
  subtract,
  multiply,
  divide,
  remainder,
};

/// "<=".
std::string_view symbol_of(binary_operator which);

/// Arithmetic is exact on integers and never mixes them with doubles; a result that does not fit is an error, as is a
/// double that is not finite. Errors are invalid_argument and resource_exhausted.
result<value> apply(binary_operator which, const value& left, const value& right, budget& cost);

/// -x
result<value> negate(const value& what);

/// Values of different types differ, but integers and doubles are compared by their exact value.
result<bool> is_equal(const value& left, const value& right, budget& cost);

/// "a list, a string and null".
std::string type_names(std::span<const value> values);

/// The failure of an operator or function.
inline error refuse(std::string what) { return {errc::invalid_argument, std::move(what), {}}; }

}  // namespace hive::expr
