#pragma once

#include <cstdint>
#include <string>
#include <vector>

#include "tests/mixed_plans/generation/dice.hpp"

namespace hive::test::mixed {

/// What a value is meant to be. Workers often return something else.
enum class shape : std::uint8_t { number, list, file, any };

/// What expressions need to know about an earlier step.
struct known_step {
  std::string name;
  shape returns = shape::any;
  bool is_array = false;
  bool has_output = false;  // it declares the output "out"
  bool is_gate = false;     // it is an approval or a poll, which can end without having been passed
};

/// The names that an expression can read, beside the parameters `n`, `list` and `file` that every plan has.
struct expression_scope {
  std::vector<known_step> steps;
  bool has_item = false;
  bool is_finally = false;
};

/// An expression that passes validation, and has the wanted shape if the steps return what they are meant to.
std::string random_expression(dice& random, const expression_scope& scope, shape wanted);
/// The same inside `${{ }}`.
std::string random_template(dice& random, const expression_scope& scope, shape wanted);
std::string random_condition(dice& random, const expression_scope& scope);

}  // namespace hive::test::mixed
