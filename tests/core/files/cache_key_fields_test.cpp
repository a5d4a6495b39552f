#include <catch2/catch.hpp>
#include <map>
#include <optional>
#include <sstream>
#include <string>
#include <vector>

#include <google/protobuf/descriptor.h>

#include "core/files/cache_key.hpp"
#include "core/tables/memory_tables.hpp"
#include "hive/v1/worker.pb.h"

namespace hive::core {
namespace {

using google::protobuf::FieldDescriptor;
using google::protobuf::Message;

enum class key_role : std::uint8_t {
  inside,    // the key covers it
  if_named,  // the key covers it if the payload or cache.vary names its variable
  indirect,  // it reaches a step only through something that is inside, such as the filled payload
  outside,   // it does not change what a completed step has made
  by_field   // each field of its message is declared
};

struct declared_fields {
  const char* message;
  key_role role;
  const char* names;
};

// Declare each new field here, unless the schema gives it another role than WORK, which puts it outside the key. If a
// worker can make another result because of it, add it to core/files/cache_key.cpp.
const std::vector<declared_fields>& key_declarations() {
  using enum key_role;
  static const std::vector<declared_fields> all{
      {"TaskSpec", inside, "type payload content_type required_capabilities queue"},
      {"TaskSpec", by_field, "worker_selector input_files outputs cache made_for fan_out"},
      {"Label", inside, "key value"},
      {"FileInput", inside, "path external"},
      {"FileInput", by_field, "file"},  // also a plan's local files
      {"FileInput", indirect, "source keeps_name is_derived"},
      // Through the fingerprints of the plan.
      {"FileInput", indirect, "fingerprint"},
      {"TaskSpec", indirect, "checked_inputs"},
      {"FileRef", inside, "tree"},
      {"FileRef", indirect, "bytes has_parts"},
      {"OutputSpec", inside, "name path is_optional is_glob"},
      {"OutputSpec", indirect, "path_template"},
      {"CachePolicy", inside, "version source_hash"},
      {"ScheduledTime", if_named, "schedule fire_time"},
      {"ScheduledTime", indirect, "fire_unix_ms"},
      {"ScheduledTime", outside, "schedule_id takes_turns"},
      {"FanOut", indirect, "items axes exclude include range_first range_last range_digits number_spellings"},
      {"FanOut", indirect, "name_by items_of group_by order_by"},
      {"FanOut", outside, "max_failures max_failures_percent"},

      {"PlanStepSpec", inside, "needs on_exit"},
      {"PlanStepSpec", if_named, "name"},
      {"PlanStepSpec", by_field, "task placement"},
      {"PlanStepSpec", indirect, "has_templates sub_plan wait repeat"},
      {"PlanStepSpec", outside, "condition trigger allow_failure failure_condition is_finally ends_plan fails_plan"},
      {"PlanStepSpec", outside, "retry_condition retry_time_ms"},
      {"StepPlacement", indirect, "type"},
      {"PlanDocument", by_field, "steps"},
      {"PlanDocument", indirect, "name parameters arguments number_spellings is_strict sub_plans result outputs"},
      {"PlanDocument", indirect, "has_guarded_steps has_hermetic_cache has_guarded_inputs"},
      {"PlanDocument", outside, "targets labels no_cache"},

      {"TaskAssignment", inside, "item item_text marker_offsets has_marker_lookalikes"},
      {"TaskAssignment", if_named, "step_name item_index item_count"},
      {"TaskAssignment", by_field, "spec inputs"},
      {"TaskAssignment", indirect, "inputs_omitted is_payload_resolved withheld_variables"},
      {"TaskAssignment", outside, "task_id attempt attempts_left session run_limit_ms grant"},
      {"TaskAssignment", outside,
       "must_confirm_start trace_parent journal journal_level step_key_prefix is_structured"},
      {"TaskAssignment", outside, "is_guarded is_version_draining failures"},
      {"StepInput", inside, "step_name is_array"},
      {"StepInput", by_field, "result"},
      {"StepInput", outside, "task_id is_truncated completed_type"},
      {"TaskResult", inside, "payload content_type files"},
      {"TaskResult", outside, "attempt worker_id"},
  };
  return all;
}

std::map<std::string, key_role> roles_by_field() {
  std::map<std::string, key_role> roles;
  for (const auto& [message, role, names] : key_declarations()) {
    std::istringstream words{names};
    for (std::string name; words >> name;) REQUIRE(roles.emplace("hive.v1." + (message + ("." + name)), role).second);
  }
  return roles;
}

std::optional<key_role> key_role_of(const FieldDescriptor& field) {
  static const auto declared = roles_by_field();
  if (const auto found = declared.find(field.full_name()); found != declared.end()) return found->second;
  const auto role = field.options().GetExtension(v1::role);
  if (role == v1::FieldFacts::ROLE_UNSPECIFIED || role == v1::FieldFacts::WORK) return std::nullopt;
  return key_role::outside;
}

Message& inner_message(Message& outer, const FieldDescriptor* field) {
  const auto& access = *outer.GetReflection();
  return field->is_repeated() ? *access.AddMessage(&outer, field) : *access.MutableMessage(&outer, field);
}

// NOLINTBEGIN(misc-no-recursion): a task's spec has no recursive message
/// Gives the field a value other than its default, by way of the wire format.
void set_some_value(Message& message, const FieldDescriptor* field) {
  if (field->message_type() != nullptr) {
    Message& inner = inner_message(message, field);
    for (int i = 0; i < field->message_type()->field_count(); ++i)
      set_some_value(inner, field->message_type()->field(i));
    return;
  }
  auto& unknown = *message.GetReflection()->MutableUnknownFields(&message);
  if (field->cpp_type() == FieldDescriptor::CPPTYPE_STRING) {
    unknown.AddLengthDelimited(field->number(), "x");
  } else {
    unknown.AddVarint(field->number(), 1);
  }
  REQUIRE(message.ParseFromString(message.SerializeAsString()));
  REQUIRE(message.GetReflection()->GetUnknownFields(message).empty());
}

/// Changes each field of `part`, which lies within `spec`, and compares the keys.
void check_key_roles(const v1::TaskSpec& spec, Message& part, bool are_variables_named) {
  const auto current_key = [&spec] { return cache_key_of(memory_tables{}, task_id{1}, {}, spec, {}).key(); };
  const std::string unchanged = part.SerializeAsString();
  const std::string before = current_key();
  for (int i = 0; i < part.GetDescriptor()->field_count(); ++i) {
    const FieldDescriptor* const field = part.GetDescriptor()->field(i);
    INFO(field->full_name());
    const std::optional<key_role> role = key_role_of(*field);
    if (role == key_role::by_field) {
      check_key_roles(spec, inner_message(part, field), are_variables_named);
    } else {
      set_some_value(part, field);
      CHECK((current_key() != before) ==
            (role == key_role::inside || (role == key_role::if_named && are_variables_named)));
    }
    REQUIRE(part.ParseFromString(unchanged));
  }
}
// NOLINTEND(misc-no-recursion)

}  // namespace

TEST_CASE("every field of a task, step and assignment is declared as inside or outside the cache key") {
  auto unseen = roles_by_field();
  std::vector messages{v1::PlanDocument::descriptor(), v1::TaskAssignment::descriptor()};
  while (!messages.empty()) {
    const auto* const message = messages.back();
    messages.pop_back();
    for (int i = 0; i < message->field_count(); ++i) {
      const std::string& name = message->field(i)->full_name();
      const auto role = key_role_of(*message->field(i));
      if (!role) FAIL_CHECK(name << " is not declared in key_declarations()");
      if (unseen.erase(name) != 0 && role == key_role::by_field) messages.push_back(message->field(i)->message_type());
    }
  }
  for (const auto& [name, role] : unseen) FAIL_CHECK(name << " is declared, but does not exist");
}

TEST_CASE("a field of a task changes the cache key exactly if it is declared as inside") {
  v1::TaskSpec spec;
  check_key_roles(spec, spec, false);
  spec.set_payload("$HIVE_SCHEDULE_FILE $HIVE_FIRE_TIMES");
  check_key_roles(spec, spec, false);
  spec.set_payload("${HIVE_SCHEDULE}");
  spec.mutable_cache()->add_vary("HIVE_FIRE_TIME");
  check_key_roles(spec, spec, true);
}

}  // namespace hive::core
