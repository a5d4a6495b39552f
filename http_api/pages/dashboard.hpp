#pragma once

#include <optional>
#include <string>

#include "wire/http/exchange.hpp"

namespace hive::gateway {

/// The pages for people: the files of dashboard/, which are a part of the program. They tell nothing of the node, so
/// that whoever has to log in gets them, too. Nothing if the request is for something else.
/// The start page makes its URLs relative to `prefix`, such as "/hive".
std::optional<http::answer> answer_dashboard(const http::request& request, const std::string& prefix);

}  // namespace hive::gateway
