#pragma once

#include <string>
#include <vector>

#include "core/plan_documents/skipped_links.hpp"
#include "core/queries/scoped_files.hpp"

namespace hive {

/// core::check_skipped_links(), which looks only into folders that the caller may read.
inline result<void> check_links(const core::table_reader& tables, const v1::Caller& caller, const v1::BeginPlan& begin,
                                const std::vector<v1::PlannedStep>& steps) {
  core::scoped_files readable{tables, caller};
  return core::check_skipped_links(begin, steps, [&, stored = core::stored_listings(tables)](const std::string& tree) {
    return !caller.has_scope() || readable.has_tree(tree) ? stored(tree) : v1::TreeListing{};
  });
}

}  // namespace hive
