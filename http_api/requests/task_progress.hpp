#pragma once

#include <array>

#include "http_api/requests/api.hpp"

namespace hive::gateway {

/// The members of a task's `status` that the holder of a task token gets.
inline constexpr std::array progress_members{"state", "reason",     "attempt",    "progress_ppm", "progress_message",
                                             "stage", "created_at", "started_at", "finished_at",  "updated_at"};

/// GET /tasks/{id} for the holder of a task token: only `id`, `items` and those members of `status`.
void answer_progress(const api& through, const api_call& call);

}  // namespace hive::gateway
