#pragma once

#include "base/result.hpp"
#include "core/expr/budget.hpp"
#include "core/expr/language/syntax.hpp"
#include "core/expr/scope.hpp"

namespace hive::expr {

/// expression::evaluate()
result<value> evaluate_tree(const syntax_tree& tree, scope& from, budget& cost);

}  // namespace hive::expr
