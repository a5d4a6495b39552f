#pragma once

#include <memory>
#include <optional>

#include "core/listing/task_sources.hpp"
#include "core/records/label_rows.hpp"

/// Sources that use the label index. Labels without a key, which search for a text, do not narrow them.
namespace hive::core::views {

/// Makes a source that is ordered by id skip most tasks that lack one of the labels. While the index is incomplete,
/// this returns `source` itself.
std::unique_ptr<task_source> narrow_by_labels(const table_reader& tables, std::unique_ptr<task_source> source,
                                              const label_list& labels, bool newest_first);

/// The candidates of queued_tasks() that may have the labels, in the same order. They are collected and sorted, so
/// this returns nullptr if the index cannot narrow them down to a few thousand.
std::unique_ptr<task_source> queued_tasks_with_labels(const table_reader& tables, const label_list& labels,
                                                      const std::optional<page_position>& behind);

}  // namespace hive::core::views
