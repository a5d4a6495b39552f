#pragma once

#include <algorithm>
#include <string>

#include "apps/hivectl/output/output.hpp"
#include "base/task_scope.hpp"

namespace hive::hivectl {

/// Describes the scope with these two lists of names. Empty if both are, which means that there is no scope.
template <class Names>
std::string scope_text(const Names& task_types, const Names& queues) {
  if (task_types.empty() && queues.empty()) return {};
  v1::TaskScope scope;
  scope.mutable_task_types()->Assign(task_types.begin(), task_types.end());
  scope.mutable_queues()->Assign(queues.begin(), queues.end());
  return describe_scope(scope);
}

/// Describes a message's field `scope`. Empty if it is not set.
template <class Message>
std::string scope_text(const Message& message) {
  return message.has_scope() ? describe_scope(message.scope()) : std::string{};
}

/// Lets a table have its column of scopes only if some row has one.
inline void drop_last_column_if_empty(table& listed) {
  if (!std::ranges::all_of(listed.rows, [](const auto& row) { return row.back().empty(); })) return;
  listed.headers.pop_back();
  for (auto& row : listed.rows) row.pop_back();
}

}  // namespace hive::hivectl
