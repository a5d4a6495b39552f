#include "client/calls/newer_fields.hpp"

#include <algorithm>
#include <vector>

#include <google/protobuf/descriptor.h>
#include <google/protobuf/message.h>

#include "base/label_search.hpp"
#include "base/level_20_fields.hpp"
#include "base/level_fields.hpp"
#include "base/spec_hints.hpp"
#include "base/type_module.hpp"
#include "client/calls/request_caller.hpp"
#include "hive/v1/bulk.pb.h"
#include "hive/v1/journal.pb.h"
#include "hive/v1/limit.pb.h"
#include "hive/v1/messages.pb.h"
#include "hive/v1/plan.pb.h"
#include "hive/v1/schedule.pb.h"
#include "hive/v1/token.pb.h"
#include "wire/messages/any_message.hpp"

namespace hive {
namespace {

using google::protobuf::FieldDescriptor;
using google::protobuf::Message;

/// Whether the message is of this type and uses a field of rules level 20.
template <class Type>
bool is_newer(const Message& message) {
  const auto* const one = dynamic_cast<const Type*>(&message);
  return one != nullptr && uses_level_20(*one);
}

bool is_about_sub_plans(const Message& message) {
  if (const auto* one = dynamic_cast<const v1::StepWait*>(&message)) return !one->signal().empty();
  if (const auto* one = dynamic_cast<const v1::PlanDocument*>(&message)) return !one->outputs().empty();
  return dynamic_cast<const v1::SubPlan*>(&message) != nullptr ||
         dynamic_cast<const v1::RerunPlanRequest*>(&message) != nullptr;
}

bool searches_label_values(const Message& message) {
  const auto* const list = dynamic_cast<const v1::ListTasksRequest*>(&message);
  return list != nullptr && std::any_of(list->labels().begin(), list->labels().end(),
                                        [](const v1::Label& label) { return label.key().empty(); });
}

bool has_own_newer_field(const Message& message) {
  if (const auto* one = dynamic_cast<const v1::Limit*>(&message)) return one->reserve_after_ms() != 0;
  if (const auto* one = dynamic_cast<const v1::Queue*>(&message))
    return one->retention_ms() != 0 || one->reserve_after_ms() != 0;
  if (const auto* one = dynamic_cast<const v1::PlanDocument*>(&message)) return !one->number_spellings().empty();
  if (const auto* one = dynamic_cast<const v1::PlanStepSpec*>(&message))
    return one->trigger() == v1::STEP_TRIGGER_ALL_COMPLETED || !one->placement().same_worker_as().empty();
  if (is_newer<v1::CancelTasksRequest>(message) || searches_label_values(message)) return true;
  return is_newer<v1::TaskSpec>(message) || is_newer<v1::TaskStatusUpdate>(message) ||
         is_newer<v1::ListTasksRequest>(message) || is_newer<v1::WorkerSpec>(message) ||
         is_newer<v1::ListWorkersRequest>(message) || is_newer<v1::EventFilter>(message) ||
         is_newer<v1::PublishItem>(message);
}

/// Searches all nested messages, so that no request that carries one of the types above is missed.
bool has_newer_field(const Message& message) {
  if (has_own_newer_field(message) || is_about_sub_plans(message)) return true;
  const auto& reflection = *message.GetReflection();
  std::vector<const FieldDescriptor*> fields;
  reflection.ListFields(message, &fields);
  return std::any_of(fields.begin(), fields.end(), [&](const FieldDescriptor* field) {
    if (field->cpp_type() != FieldDescriptor::CPPTYPE_MESSAGE) return false;
    if (!field->is_repeated()) return has_newer_field(reflection.GetMessage(message, field));
    for (int i = 0; i < reflection.FieldSize(message, field); ++i) {
      if (has_newer_field(reflection.GetRepeatedMessage(message, field, i))) return true;
    }
    return false;
  });
}

bool names_version(const Message* message) {
  if (const auto* one = dynamic_cast<const v1::MoveTasksRequest*>(message)) return one->has_to_version();
  if (const auto* one = dynamic_cast<const v1::StartBulkChangeRequest*>(message)) return one->change().has_to_version();
  if (const auto* one = dynamic_cast<const v1::GetDemandRequest*>(message)) return !one->version().empty();
  return dynamic_cast<const v1::DrainVersionRequest*>(message) != nullptr ||
         dynamic_cast<const v1::ListWorkerVersionsRequest*>(message) != nullptr;
}

bool reads_messages(const Message* message) {
  return message != nullptr && message->GetDescriptor()->file() == v1::GetReplyRequest::descriptor()->file();
}

/// A worker can do without these fields, if it learns which one is in the way.
result<void> check_registration(const Message* message) {
  const auto* const request = dynamic_cast<const v1::RegisterWorkerRequest*>(message);
  if (request == nullptr || (request->spec().workflows().empty() && request->spec().version().empty())) return {};
  error failure = node_is_too_old();
  failure.field = request->spec().workflows().empty() ? "spec.version" : "spec.workflows";
  return failure;
}

/// Such a node knows no approvers by claim, so claims can be left out. It would ignore a scope.
result<void> adapt_caller(caf::message& request) {
  const Message* const message = view_message(request);
  if (message == nullptr) return {};
  const v1::Caller& caller = find_request_caller(*message);
  if (caller.has_scope()) return scopes_are_unknown();
  if (!caller.claims().empty()) set_request_caller(edit_message(request), {});
  return {};
}

/// A node of release 1.2.0 would not heed the hints, but count them as the content of an idempotency key.
void adapt_spec_hints(caf::message& request) {
  const Message* const message = view_message(request);
  if (message == nullptr || !any_task_spec(*message, has_spec_hints)) return;
  for_each_task_spec(edit_message(request), [](v1::TaskSpec& spec) {
    merge_context_labels(spec);
    clear_spec_hints(spec);
  });
}

}  // namespace

result<void> adapt_to_release_1_1(caf::message& request) {
  if (auto adapted = adapt_caller(request); !adapted) return adapted;
  if (dynamic_cast<const v1::RerunPlanRequest*>(view_message(request)) != nullptr)
    static_cast<v1::RerunPlanRequest&>(edit_message(request)).clear_local_trees();
  const Message* const message = view_message(request);
  const auto* const bulk = dynamic_cast<const v1::StartBulkChangeRequest*>(message);
  if (bulk != nullptr && !bulk->change().filter().label_contains().empty()) return label_search_in_bulk_change();
  // A node that ignores a filter would list, or change, tasks that were not meant.
  const auto* const filter =
      bulk != nullptr ? &bulk->change().filter() : dynamic_cast<const v1::ListTasksRequest*>(message);
  if (filter != nullptr && (filter->is_parked() || filter->has_journal())) return node_is_too_old();
  if ((filter != nullptr && !filter->version().empty()) || names_version(message)) return node_is_too_old();
  if (reads_messages(message)) return node_is_too_old();
  if (dynamic_cast<const v1::CreateTaskTokenRequest*>(message) != nullptr) return node_is_too_old();
  const auto* const journal = dynamic_cast<const v1::GetJournalRequest*>(message);
  if (journal != nullptr && journal->only_asked()) return node_is_too_old();
  if (auto checked = check_registration(message); !checked) return checked;
  if (const std::string field = message != nullptr ? find_level_21_field(*message) : ""; !field.empty())
    return error{node_is_too_old().code, node_is_too_old().message, field};
  if (dynamic_cast<const v1::ListTasksRequest*>(message) != nullptr)
    move_label_search_to_labels(static_cast<v1::ListTasksRequest&>(edit_message(request)));
  else if (message != nullptr && has_type_modules(*message))
    clear_type_modules(edit_message(request));
  return {};
}

result<void> adapt_to_release_1_2(caf::message& request) {
  adapt_spec_hints(request);
  const Message* const message = view_message(request);
  if (dynamic_cast<const v1::GetTypeStatsRequest*>(message) != nullptr) return node_is_too_old();
  if (const std::string field = message != nullptr ? find_level_22_field(*message) : ""; !field.empty())
    return error{node_is_too_old().code, node_is_too_old().message, field};
  return {};
}

bool uses_newer_fields(const caf::message& request) {
  const auto unpacked = unpack_message(request);
  return unpacked != nullptr && has_newer_field(*unpacked);
}

error scopes_are_unknown() {
  return {errc::failed_precondition, "the leader is too old to limit a caller to a scope: upgrade all nodes first", {}};
}

error node_is_too_old() {
  return {errc::failed_precondition,
          "the node is older than this program and would ignore a part of the request: upgrade all nodes first",
          {}};
}

}  // namespace hive
