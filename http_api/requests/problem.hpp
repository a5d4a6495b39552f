#pragma once

#include "base/errc.hpp"
#include "wire/http/exchange.hpp"

namespace hive::gateway {

/// The failure as RFC 9457 has it: canonical code, what and which, the field to blame and, where one is known, the next
/// step. Codes that may pass tell when to come back.
http::answer problem_answer(const error& failure);

/// The same for a status of HTTP that no code stands for.
http::answer problem_answer(unsigned status, const error& failure);

/// Status 401: nobody knows who asks. Says how to tell.
http::answer stranger_answer(const error& failure);

/// What to do next; empty: the message says it.
std::string next_step(const error& failure);

/// Status 401: nobody knows who asks. Says how to tell.
http::answer stranger_answer(const error& failure);

/// The body alone.
std::string problem_text(unsigned status, const error& failure);

}  // namespace hive::gateway
