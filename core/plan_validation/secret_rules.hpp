#pragma once

#include <functional>
#include <string>
#include <string_view>

#include "base/result.hpp"
#include "core/expr/budget.hpp"
#include "core/expr/value.hpp"

namespace hive::core {

/// Whether a worker takes this value of a variable for the name of a secret: {"secret": "file:token"}.
bool is_secret_reference(const expr::value& value);

/// "token" for "${{ params.token }}"; empty for anything else.
std::string_view parameter_of(std::string_view text);

/// The payload of a step with a sub-plan, without the arguments that are a secret parameter and nothing else.
std::string without_secret_arguments(const std::string& payload,
                                     const std::function<bool(const std::string& parameter)>& is_secret);

/// A secret may stand only as the whole value of a process's environment variable: {"env": {"TOKEN": "${{ params.token
/// }}"}}. The payload without those variables that are one; what is left must name no secret. A payload that cannot be
/// read comes back as it is.
std::string without_secret_variables(const std::string& payload,
                                     const std::function<bool(const std::string& parameter)>& is_secret);

/// What a step prints, an item or an answer can look like the name of a secret. Of the variables in `filled`, the
/// payload of a process, only those stay one that `source` has written as one or as a parameter that is one in
/// `arguments`; the others become text. Errors as expr::read_json(), if a payload that may have any cannot be read.
result<void> with_own_secrets_only(const std::string& source, const std::string& arguments, std::string& filled,
                                   expr::budget& cost);

}  // namespace hive::core
