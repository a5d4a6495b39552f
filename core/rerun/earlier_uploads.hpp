#pragma once

#include "core/rerun/stored_plan.hpp"

namespace hive::core {

/// A rerun reads a local file again only if the request has the document or the parameter that names it. Adds warnings
/// to `response` that name the files and parameters of `next` whose content is that of the earlier plan.
void warn_of_earlier_uploads(const plan_draft& next, const v1::RerunPlanRequest& request,
                             v1::RerunPlanResponse& response);

}  // namespace hive::core
