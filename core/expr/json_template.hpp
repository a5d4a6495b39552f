#pragma once

#include <cstddef>
#include <functional>
#include <string>
#include <string_view>
#include <vector>

#include "base/result.hpp"
#include "core/expr/expression.hpp"
#include "core/expr/json.hpp"
#include "core/expr/text_template.hpp"

namespace hive::expr {

/// A JSON document in whose strings (values, not keys) templates stand, as the payload of a process step has them:
/// {"argv": ["make", "${{ params.target }}"]}. A string that is one expression becomes its value, of any type.

/// The references of all templates, each once. invalid_argument names the place: "argv[1]: column 5: ..."; so does what
/// `check` finds wrong, if it is given, and with `types` what does not fit those.
result<std::vector<std::vector<std::string>>> check_json_template(std::string_view json,
                                                                  const reference_check& check = {},
                                                                  const type_lookup& types = {});

/// The document with its templates filled in; all else stays as it is written. An object's member that is one
/// expression and comes out null is left out. A document without templates comes back byte for byte, and is not even
/// read. Errors as expression::evaluate(), with the place; resource_exhausted also if the document grows by more than 4
/// MiB.
result<std::string> fill_json_template(std::string_view json, scope& from, budget& cost,
                                       whole_double form = whole_double::plain);

/// Where a template stands in its document.
struct json_place {
  std::string key;        // of the outermost object
  std::size_t index = 0;  // in the list that is that key's value
  std::size_t depth = 0;  // lists and objects around it
};
using template_filler = std::function<result<value>(const text_template&, const json_place&)>;

/// The same, with the values that `fill` gives.
result<std::string> fill_json_template(std::string_view json, const template_filler& fill, budget& cost,
                                       whole_double form = whole_double::plain);

/// False if the document certainly has none.
bool may_have_templates(std::string_view json);

}  // namespace hive::expr
