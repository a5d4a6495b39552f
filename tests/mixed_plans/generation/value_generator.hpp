#pragma once

#include <functional>
#include <string>

#include "tests/mixed_plans/generation/dice.hpp"
#include "tests/mixed_plans/generation/expression_generator.hpp"

namespace hive::test::mixed {

struct generated_value {
  std::string text;
  std::string awkwardness = {};  // such as "missing file"; empty for an ordinary value
};

/// A JSON value that usually has the wanted shape. `file_value` returns {"$file": ...} for a stored file.
generated_value random_value(dice& random, shape wanted, const std::function<std::string()>& file_value);

}  // namespace hive::test::mixed
