#pragma once

#include <string>
#include <string_view>
#include <utility>

#include "base/result.hpp"
#include "client/declarations.hpp"
#include "hive/v1/task.pb.h"

namespace hive::detail {

/// The task that a call is, as a Python app makes it. Calls, children and the steps of plans share
/// this. The spec has an idempotency key only if `options` has one. Fails with invalid_argument, naming the option.
result<v1::TaskSpec> make_spec(const declared& called, std::string payload, const task_options& options = {});

/// Splits "NAME=AMOUNT" or "NAME=POOL". Throws call_error without the '='.
std::pair<std::string, std::string> split_resource(std::string_view text);

}  // namespace hive::detail
