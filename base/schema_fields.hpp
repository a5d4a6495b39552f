#pragma once

#include <cstdint>
#include <string>
#include <string_view>

#include <google/protobuf/message.h>

#include "hive/v1/api.pb.h"
#include "hive/v1/command.pb.h"
#include "hive/v1/schema_constants.hpp"

/// What follows from the options of the schema's fields (proto/hive/v1/common.proto). The build generates these
/// functions with proto/generator/. Each covers a message at any depth, without reflection.
namespace hive {

/// A field's name, without its path, and its `since`.
struct dated_field {
  std::uint32_t level = 0;
  std::string_view name;
};

/// The first of the set fields that have the highest `since`. Empty if none has that option.
dated_field newest_field(const google::protobuf::Message& one);

/// The lowest rules level that knows all fields that are set. 0 if the previous release knows them.
inline std::uint32_t needed_level(const google::protobuf::Message& one) { return newest_field(one).level; }

/// The name of the field that decides needed_level(), for a refusal.
inline std::string name_newest_field(const google::protobuf::Message& one) {
  return std::string{newest_field(one).name};
}

/// Whether a field with the role HINT is set.
bool has_hints(const v1::PlanStepSpec& one);

/// Clears the hints, and a retry policy that had nothing else. Returns whether any was set.
bool clear_hints(v1::PlanDocument& one);
bool clear_hints(v1::PlanStepSpec& one);
bool clear_hints(v1::RerunPlanRequest& one);
bool clear_hints(v1::RetryPolicy& one);
bool clear_hints(v1::TaskSpec& one);

/// Clears the fields that have another role than WORK.
void keep_only_work(v1::PlanDocument& one);
void keep_only_work(v1::PlannedStep& one);

/// Whether all strings are valid UTF-8.
bool has_only_utf8(const v1::TaskSpec& one);

}  // namespace hive
