#pragma once

#include <functional>
#include <string>
#include <vector>

#include "base/result.hpp"
#include "core/tables/table.hpp"
#include "hive/v1/command.pb.h"

/// `foreach` over a folder makes items only of its regular files. These functions find the links that it skips.
namespace hive::core {

/// The listing of a tree, or an empty one if the tree is unknown.
using listing_lookup = std::function<v1::TreeListing(const std::string& tree)>;

/// Looks in `tables`, which must outlive the result.
listing_lookup stored_listings(const table_reader& tables);

/// "skips the links 'a', 'b' ...", or nothing unless `items` is the JSON of a folder with links. A step fails with
/// this text, so it can change only with a new rules level.
std::string describe_skipped_links(const std::string& items, const listing_lookup& find);

/// invalid_argument if a step would skip links in a folder among the plan's arguments, also in a sub-plan.
result<void> check_skipped_links(const v1::BeginPlan& begin, const std::vector<v1::PlannedStep>& steps,
                                 const listing_lookup& find);

}  // namespace hive::core
