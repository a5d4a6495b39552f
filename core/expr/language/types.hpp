#pragma once

#include "base/result.hpp"
#include "core/expr/expression.hpp"
#include "core/expr/language/syntax.hpp"

namespace hive::expr {

/// As expression::check_types. A type is kept as a value of it, on which the real operators and functions are tried, so
/// that what each of them takes stands in one place only.
result<value> find_type(const node& root, const type_lookup& types);

}  // namespace hive::expr
