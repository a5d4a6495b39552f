#include "base/level_fields.hpp"

#include <set>
#include <string_view>
#include <vector>

#include <google/protobuf/descriptor.h>

namespace hive {
namespace {

bool needs_level_21(const google::protobuf::FieldDescriptor& field) {
  // Never destroyed, because a client's threads may outlive main().
  static const auto* const names = new std::set<std::string_view>{
      // clang-format off
      "hive.v1.CachePolicy.vary",
      "hive.v1.Caller.claims",
      "hive.v1.Caller.scope",
      "hive.v1.Command.set_signing_key",
      "hive.v1.CreateToken.scope",
      "hive.v1.CreateTokenRequest.queues",
      "hive.v1.CreateTokenRequest.task_types",
      "hive.v1.DefinePlan.apply_set",
      "hive.v1.DefinePlanRequest.apply_set",
      "hive.v1.FanOut.items_of",
      "hive.v1.FanOut.name_by",
      "hive.v1.FileRef.has_parts",
      "hive.v1.JournalNote.published",
      "hive.v1.JournalNote.published_position",
      "hive.v1.JournalRecord.Step.error_fields",
      "hive.v1.JournalRecord.reply",
      "hive.v1.JournalSuspension.cached_number",
      "hive.v1.Limit.apply_set",
      "hive.v1.Queue.apply_set",
      "hive.v1.ScheduleSpec.apply_set",
      "hive.v1.Webhook.apply_set",
      "hive.v1.OutputSpec.is_glob",
      "hive.v1.OutputSpec.path_template",
      "hive.v1.PlanParameter.columns",
      "hive.v1.RerunPlanRequest.keep_approvals",
      "hive.v1.SignalByKeyRequest.is_request",
      "hive.v1.SignalByKeyRequest.start",
      "hive.v1.SignalTaskRequest.is_request",
      "hive.v1.SignalTaskRequest.start",
      "hive.v1.SubmitPlanFileRequest.with_forecast",
      "hive.v1.PlanDocument.is_strict",
      "hive.v1.TaskReport.emit",
      "hive.v1.TaskSpec.worker_features",
      // clang-format on
  };
  return names->contains(field.full_name());
}

bool needs_level_22(const google::protobuf::FieldDescriptor& field) {
  static const auto* const names = new std::set<std::string_view>{
      // clang-format off
      "hive.v1.FanOut.group_by",
      "hive.v1.FanOut.order_by",
      "hive.v1.FileInput.external",
      "hive.v1.FileInput.fingerprint",
      "hive.v1.FileInput.is_derived",
      "hive.v1.FileInput.keeps_name",
      "hive.v1.GetScheduleRequest.declaration",
      "hive.v1.ListTasksRequest.error_contains",
      "hive.v1.ListTasksRequest.idempotency_key",
      "hive.v1.ListTasksRequest.min_failures",
      "hive.v1.ListTasksRequest.ran_on_version",
      "hive.v1.ListTasksRequest.reasons",
      "hive.v1.ListTasksRequest.slowest_first",
      "hive.v1.ListTasksRequest.unique_key",
      "hive.v1.ListTasksRequest.with_retried",
      "hive.v1.NamedFile.file_name",
      "hive.v1.ParameterColumn.external",
      "hive.v1.PauseSchedule.is_automatic",
      "hive.v1.PauseScheduleRequest.is_automatic",
      "hive.v1.PlanDocument.has_guarded_steps",
      "hive.v1.PlanDocument.has_hermetic_cache",
      "hive.v1.PlanParameter.external",
      "hive.v1.Queue.retention",
      "hive.v1.ResumeScheduleRequest.is_automatic",
      "hive.v1.TaskSpec.checked_inputs",
      "hive.v1.TaskSpec.retention",
      // clang-format on
  };
  return names->contains(field.full_name());
}

// NOLINTNEXTLINE(misc-no-recursion): the parsers bound the depth of a message
std::string find_set_field(const google::protobuf::Message& message,
                           bool (*is_wanted)(const google::protobuf::FieldDescriptor&)) {
  const auto& reflection = *message.GetReflection();
  std::vector<const google::protobuf::FieldDescriptor*> fields;
  reflection.ListFields(message, &fields);
  for (const auto* const field : fields) {
    if (is_wanted(*field)) return field->name();
    if (field->message_type() == nullptr) continue;
    const int count = field->is_repeated() ? reflection.FieldSize(message, field) : 1;
    for (int i = 0; i < count; ++i) {
      const auto& inner = field->is_repeated() ? reflection.GetRepeatedMessage(message, field, i)
                                               : reflection.GetMessage(message, field);
      if (std::string found = find_set_field(inner, is_wanted); !found.empty()) return found;
    }
  }
  return {};
}

}  // namespace

std::string find_level_21_field(const google::protobuf::Message& message) {
  return find_set_field(message, needs_level_21);
}

std::string find_level_22_field(const google::protobuf::Message& message) {
  return find_set_field(message, needs_level_22);
}

}  // namespace hive
