#pragma once

#include <algorithm>

#include "base/errc.hpp"
#include "hive/v1/api.pb.h"

/// Release 1.1.0 has no field `label_contains`, and would ignore it. Its programs send the text as a label with an
/// empty key.
namespace hive {

/// Moves `label_contains` to the front of `labels`, which is where the HTTP API of 1.1.0 puts it. Page tokens hash the
/// filter, so they stay valid when a listing continues on a node of another version.
inline void move_label_search_to_labels(v1::ListTasksRequest& request) {
  if (request.label_contains().empty()) return;
  auto& labels = *request.mutable_labels();
  labels.Add()->set_value(request.label_contains());
  std::rotate(labels.pointer_begin(), labels.pointer_end() - 1, labels.pointer_end());
  request.clear_label_contains();
}

/// The refusal of a bulk change with `label_contains`. The change must not reach the log, because a member of 1.1.0
/// would apply it without that filter.
inline error label_search_in_bulk_change() {
  return {errc::invalid_argument, "applies only to lists; select the tasks by whole labels",
          "change.filter.label_contains"};
}

}  // namespace hive
