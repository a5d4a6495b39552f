#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <set>
#include <vector>

#include "core/listing/error_groups.hpp"
#include "core/listing/list_filter.hpp"
#include "core/listing/scope_view.hpp"
#include "core/tables/table.hpp"
#include "hive/v1/api.pb.h"

/// Which tasks a list, or a bulk change, is about.
namespace hive::core::views {

/// invalid_argument with the field. With `allows_label_search`, a label without a key is valid, and matches any label
/// whose value contains its text, ignoring ASCII case.
result<void> check_filter(const v1::ListTasksRequest& request, bool allows_label_search = false);

/// Whether the request selects tasks by how their attempts went.
inline bool selects_by_attempts(const v1::ListTasksRequest& request) {
  return !request.error_contains().empty() || !request.ran_on_version().empty() || request.min_failures() != 0;
}

/// Whether the request looks up at most one task by a key.
inline bool selects_by_key(const v1::ListTasksRequest& request) {
  return !request.unique_key().empty() || !request.idempotency_key().empty();
}

/// The filter of one call, with what it has looked up so far. The request must live as long. Which plan or array a task
/// belongs to, and which key it has, is not its business: that is a range of ids.
class task_filter {
 public:
  /// `began_unix_ms`: what relative times are counted from.
  task_filter(const table_reader& tables, const v1::ListTasksRequest& request, std::int64_t began_unix_ms);

  /// From now on, only tasks in the caller's scope pass, if it has one. It must live as long as the filter.
  void limit_to(const v1::Caller& caller) {
    if (caller.has_scope()) scope_.emplace(tables_, caller.scope());
  }
  [[nodiscard]] bool is_limited() const { return scope_.has_value(); }
  [[nodiscard]] bool may_show_plan(std::uint64_t id) { return !scope_ || scope_->has_plan(id); }

  [[nodiscard]] std::vector<v1::TaskState> states() const;
  [[nodiscard]] bool is_wanted_state(int state) const { return states_.empty() || states_.count(state) != 0; }
  bool is_wanted_signature(std::uint32_t id);

  /// All but what stands in the spec.
  bool passes(std::uint64_t id, const v1::TaskStatus& status) {
    return is_wanted_state(status.state()) && passes_in_any_state(id, status);
  }
  bool passes_in_any_state(std::uint64_t id, const v1::TaskStatus& status);

  [[nodiscard]] bool has_times() const { return life_.is_bounded(); }
  [[nodiscard]] bool needs_spec() const { return !request_.labels().empty() || !request_.title_contains().empty(); }
  [[nodiscard]] bool has_annotations() const { return !request_.stage().empty() || !request_.annotations().empty(); }
  /// The labels, and the title as lists show it: a step's name and an item's value count as parts of the title.
  [[nodiscard]] bool passes(std::uint64_t id, const v1::TaskStatus& status, const v1::TaskSpec& spec) const;

 private:
  bool is_visible(std::uint64_t id, const v1::TaskStatus& status);

  const table_reader& tables_;
  const v1::ListTasksRequest& request_;
  life_range life_;
  error_grouping errors_;
  std::set<int> states_;
  std::map<std::uint32_t, bool> is_signature_wanted_;
  std::map<std::uint64_t, bool> is_visible_plan_;
  std::optional<scope_view> scope_;
};

}  // namespace hive::core::views
