#pragma once

#include <optional>

#include "wire/http/exchange.hpp"

namespace hive::gateway {

/// The pages for people: the files of dashboard/, which are a part of the program. They tell nothing of the node, so
/// that whoever has to log in gets them, too. Nothing if the request is for something else.
std::optional<http::answer> answer_dashboard(const http::request& request);

}  // namespace hive::gateway
