#pragma once

#include <vector>

#include "actors/context/poster.hpp"
#include "hive/v1/task.pb.h"

namespace hive {

/// What a task that has ended was: a span for its whole life, below that of its plan or of whoever asked for it, and
/// below that one for each time that it waited, was on its way to a worker, and ran. `spec`: without payload.
/// A task that was retried after it had finished gets a new span for each run, with only that run's attempts.
/// `parent_reruns` counts such retries of its array or plan. A trace that is not sampled has no spans.
std::vector<trace_span> spans_of(const v1::Task& task, std::uint32_t parent_reruns = 0);

}  // namespace hive
