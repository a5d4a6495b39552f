#pragma once

#include <cstdint>
#include <string>

#include <google/protobuf/message.h>

#include "hive/v1/api.pb.h"
#include "hive/v1/command.pb.h"
#include "hive/v1/schema_constants.hpp"

/// What follows from the options of the schema's fields (proto/hive/v1/common.proto). The build generates these
/// functions with proto/generator/. Each covers a message at any depth, without reflection. An overload for
/// protobuf::Message first searches for the type, so a frequent caller declares the overload for its own type here.
namespace hive {

/// The highest `since` among the fields that are set, and that an older node must not get. 0 if there are none.
std::uint32_t needed_level(const google::protobuf::Message& one);
std::uint32_t needed_level(const v1::Command& one);
std::uint32_t needed_level(const v1::PublishItem& one);
std::uint32_t needed_level(const v1::TaskSpec& one);
std::uint32_t needed_level(const v1::TaskStatusUpdate& one);

/// The path of the first such field whose `since` is exactly `level`, without indices. Empty if there is none.
std::string find_field_of_level(const google::protobuf::Message& one, std::uint32_t level);
std::string find_field_of_level(const v1::TaskReport& one, std::uint32_t level);

/// The name of the field that decides needed_level(), for a refusal.
inline std::string name_newest_field(const google::protobuf::Message& message) {
  const std::string path = find_field_of_level(message, needed_level(message));
  return path.substr(path.rfind('.') + 1);
}

/// Clears the fields with `on_older = DROP` whose `since` is exactly `level`. Returns whether any was set.
bool drop_fields_of_level(google::protobuf::Message& one, std::uint32_t level);
bool drop_fields_of_level(v1::Command& one, std::uint32_t level);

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
