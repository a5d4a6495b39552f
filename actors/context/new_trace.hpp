#pragma once

#include <random>

#include "actors/context/service_context.hpp"
#include "base/random.hpp"
#include "base/trace_context.hpp"

namespace hive {

/// While the node traces, what comes without a trace begins one. A tracestate without a traceparent is dropped.
inline void begin_trace(const service_context& context, v1::TaskSpec& spec) {
  if (!spec.trace_state().empty() && spec.trace_parent().empty()) spec.clear_trace_state();
  if (context.config.tracing.endpoint.empty() || !spec.trace_parent().empty()) return;
  thread_local std::mt19937_64 random{system_random()};
  const std::string trace = derive_trace_id(random(), random());
  // Nobody has this span: the task's own one is the first of the trace.
  spec.set_trace_parent(to_trace_parent({trace, root_marker_of(trace)}));
}

}  // namespace hive
