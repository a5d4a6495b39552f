#pragma once

#include <functional>
#include <string>
#include <string_view>

#include "base/result.hpp"

namespace hive::core {

/// A secret may stand only as the whole value of a process's environment variable: {"env": {"TOKEN": "${{ params.token
/// }}"}}. The payload without those variables that are one; what is left must name no secret. A payload that cannot be
/// read comes back as it is.
std::string without_secret_variables(const std::string& payload,
                                     const std::function<bool(const std::string& parameter)>& is_secret);

}  // namespace hive::core
