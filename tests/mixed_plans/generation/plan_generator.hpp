#pragma once

#include <cstddef>
#include <functional>
#include <string>

#include "tests/mixed_plans/generation/dice.hpp"

namespace hive::test::mixed {

/// What a plan can refer to. It can also use the limits `db` and `api`, the queue `side` and the signal `go`.
struct plan_materials {
  std::size_t definitions = 0;              // the definitions d0, d1, ... exist
  std::function<std::string()> file_value;  // returns {"$file": ...} for a stored file
  bool has_external_inputs = false;
};

inline std::string definition_name(std::size_t index) { return "d" + std::to_string(index); }

/// The text of a valid plan file with up to `steps_max` ordinary steps at its top level. It has the optional parameters
/// `n`, `list` and `file`. The types of its steps are `process`, `function`, and `number`, `list` and `file`, which say
/// what a worker is meant to return.
std::string random_plan_file(dice& random, const plan_materials& materials, int steps_max);

/// A JSON object with values for some of those parameters.
std::string random_arguments(dice& random, const plan_materials& materials);

}  // namespace hive::test::mixed
