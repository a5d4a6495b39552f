#pragma once

#include <string>

#include "hive/v1/api.pb.h"

// Decides what a worker must do about a refused report. The node adds the decision to its response, outside the rules,
// so it is the same at every rules level. The C++ worker makes it itself if the response has none.
namespace hive {

/// The facts about a report that the advice depends on. Unlike the report, it is cheap to keep until the response.
struct report_outline {
  v1::TaskReport::BodyCase kind = v1::TaskReport::BODY_NOT_SET;
  bool is_retryable = false;   // a failure that allows another attempt
  bool has_result = false;     // a failure with a partial result
  bool can_fail_step = false;  // a step's record that is not already a final failure
};

report_outline outline_of(const v1::TaskReport& report);

/// Whether the report was refused, and the item names no action that this release knows.
bool needs_advice(const v1::TaskResultItem& item);

/// Sets the item's advice if it needs one.
void add_advice(const report_outline& report, v1::TaskResultItem& item);

/// Removes the field that `send_without` names. Returns false if the failure has no such field.
bool omit_from_failure(v1::TaskReport::Failed& failed, const std::string& key);

}  // namespace hive
