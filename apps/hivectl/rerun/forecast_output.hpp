#pragma once

#include <optional>
#include <string>

#include "apps/hivectl/files/local_files.hpp"
#include "apps/hivectl/session.hpp"
#include "base/packed_plan.hpp"

/// What dry runs say about the cache.
namespace hive::hivectl {

/// The listings that fit into a request beside `document`, folders first. The node needs only those of files that it
/// does not have. Without one, it reports the steps that read that file as unknown.
google::protobuf::RepeatedPtrField<v1::TreeListing> listings_for_forecast(const local_files& files,
                                                                          const v1::PlanDocument& document);

/// Nothing if the plan does not use the cache. Also nothing, with a note on stderr, if no node can tell.
std::optional<v1::CacheForecast> ask_for_forecast(session& context, const packed_plan& plan, const local_files& files);

/// The word for the ACTION column.
std::string forecast_action(const v1::StepForecast& step);

/// Prints the outcome of a dry run as print_outcome() does. The forecast's table goes to stderr.
int print_with_forecast(const session& context, nlohmann::ordered_json value, const std::string& line,
                        const std::optional<v1::CacheForecast>& forecast);

}  // namespace hive::hivectl
