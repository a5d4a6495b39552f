#pragma once

#include "base/result.hpp"
#include "core/validation/field_path.hpp"
#include "core/validation/limits.hpp"
#include "hive/v1/task.pb.h"
#include "hive/v1/worker.pb.h"

namespace hive::core {

/// Checks one task spec and puts it into the stored form: capabilities sorted and unique, labels and
/// selector sorted by key, defaults written out. `path` is the prefix of the error's field ("spec.").
result<void> normalize_spec(v1::TaskSpec& spec, const core_limits& limits, const field_path& path);

/// Before normalize_spec(): a policy without `max_attempts` takes its fallback, or else is marked as having the
/// default.
void choose_attempts(v1::RetryPolicy& retry, const core_limits& limits);

/// After normalize_spec(), and never in a rule: checks the context labels, and makes labels of them.
result<void> take_context_labels(v1::TaskSpec& spec, const core_limits& limits, const field_path& path);

/// Like normalize_spec(), for a worker.
result<void> normalize_worker(v1::WorkerSpec& spec, const core_limits& limits);

/// Checks what a queue says of its tasks' retries and time-outs.
result<void> check_defaults(const v1::RetryPolicy& retry, const v1::Timeouts& timeouts, const core_limits& limits,
                            const field_path& path);

}  // namespace hive::core
