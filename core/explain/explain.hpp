#pragma once

#include <cstdint>
#include <functional>

#include "core/queries/queries.hpp"

namespace hive::core {

/// explain_task() for this caller. If that has a scope, the answer leaves out what may come from tasks outside it.
result<v1::ExplainTaskResponse> explain_task_to(const v1::Caller& caller, const table_reader& tables, task_id id,
                                                std::int64_t now_unix_ms,
                                                const std::function<worker_liveness(worker_id)>& liveness);

}  // namespace hive::core
