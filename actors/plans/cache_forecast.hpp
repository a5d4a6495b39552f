#pragma once

#include "actors/context/service_context.hpp"
#include "core/rerun/stored_plan.hpp"

/// Which steps of a plan would hit the cache. These functions are slow, change nothing, and are safe on any thread.
namespace hive {

/// The definitions of `plan` have been linked. Fails as plan_rehearsal::run() does. The forecast has no steps if the
/// plan does not use the cache.
result<v1::CacheForecast> forecast_cache(const service_context& context, const core::plan_draft& plan,
                                         const google::protobuf::RepeatedPtrField<v1::TreeListing>& local_trees,
                                         const v1::Caller& caller);

/// Adds the forecast to the response of a dry run, or a warning if none can be made.
void add_rerun_forecast(const service_context& context, const core::plan_draft& plan, const std::string& rerun_revision,
                        const v1::RerunPlanRequest& request, v1::RerunPlanResponse& response);

}  // namespace hive
