#pragma once

#include <string>
#include <vector>

#include "core/plan_documents/skipped_links.hpp"
#include "core/queries/scoped_files.hpp"

namespace hive {

/// Appends the warnings of core::check_skipped_links() to those of a response, or returns its refusal. It looks only
/// into folders that the caller may read.
inline result<void> add_link_warnings(const core::table_reader& tables, const v1::Caller& caller,
                                      const v1::BeginPlan& begin, const std::vector<v1::PlannedStep>& steps,
                                      google::protobuf::RepeatedPtrField<std::string>& warnings) {
  core::scoped_files readable{tables, caller};
  const auto lines =
      core::check_skipped_links(begin, steps, [&, stored = core::stored_listings(tables)](const std::string& tree) {
        return !caller.has_scope() || readable.has_tree(tree) ? stored(tree) : v1::TreeListing{};
      });
  if (!lines) return lines.failure();
  warnings.Add(lines->begin(), lines->end());
  return {};
}

}  // namespace hive
