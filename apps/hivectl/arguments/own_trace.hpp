#pragma once

#include <cstdlib>
#include <string>

#include "base/trace_context.hpp"

namespace hive::hivectl {

/// Of the environment: what a task creates belongs to the task's trace. Empty: there is none.
inline std::string own_trace() {
  const char* const given = std::getenv("TRACEPARENT");
  return given != nullptr ? accept_trace_parent(given) : std::string{};
}

/// The tracestate that goes with own_trace().
inline std::string own_trace_state() {
  const char* const given = std::getenv("TRACESTATE");
  return given != nullptr && !own_trace().empty() ? accept_trace_state(given) : std::string{};
}

}  // namespace hive::hivectl
