#pragma once

#include <string>
#include <vector>

#include "core/plan_documents/skipped_links.hpp"

namespace hive {

/// Appends the warnings of core::check_skipped_links() to those of a response, or returns its refusal.
inline result<void> add_link_warnings(const core::table_reader& tables, const v1::BeginPlan& begin,
                                      const std::vector<v1::PlannedStep>& steps,
                                      google::protobuf::RepeatedPtrField<std::string>& warnings) {
  const auto lines = core::check_skipped_links(begin, steps, core::stored_listings(tables));
  if (!lines) return lines.failure();
  warnings.Add(lines->begin(), lines->end());
  return {};
}

}  // namespace hive
