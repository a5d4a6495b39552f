#pragma once

#include <string>

#include "wire/http/exchange.hpp"

namespace hive::http {

/// A refusal as RFC 9457 has it: canonical code, what and which, the field to blame and, where one is known, the `next`
/// step. Statuses that may pass tell when to come back.
answer problem_answer(unsigned status, const error& failure, const std::string& next = {});

}  // namespace hive::http
