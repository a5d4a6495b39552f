#include "core/queries/scoped_reads.hpp"

#include <map>
#include <string>

#include "base/task_scope.hpp"
#include "core/listing/scope_view.hpp"
#include "core/queries/scoped_files.hpp"
#include "core/records/definition_rows.hpp"
#include "core/records/record_reader.hpp"
#include "core/validation/scoped_steps.hpp"
#include "core/validation/text_rules.hpp"
#include "hive/v1/messages.pb.h"
#include "hive/v1/plan_api.pb.h"

namespace hive::core {
namespace {

using google::protobuf::Message;
using scope_refusal = std::optional<error>;

scope_refusal check_held(const table_reader& tables, const v1::Caller& caller, std::uint64_t id,
                         const v1::TaskStatus& status) {
  const bool is_held = status.state() == v1::TASK_STATE_LEASED || status.state() == v1::TASK_STATE_RUNNING;
  const auto worker = is_held ? views::read_worker(tables, status.worker_id()) : std::nullopt;
  if (worker && is_own_worker(caller, *worker)) return std::nullopt;
  // The SDKs recognize the first words.
  return error{errc::permission_denied, "no worker of " + caller.name() + " holds task " + to_string(task_id{id}),
               "task_id"};
}

/// Also what its plan has given to the task: other steps' results, and the values of its expressions.
scope_refusal check_task_and_plan(const table_reader& tables, const v1::Caller& caller, std::uint64_t id,
                                  const v1::TaskStatus& status) {
  if (!check_held(tables, caller, id, status)) return std::nullopt;
  if (caller.is_only_worker()) return check_held(tables, caller, id, status);
  return scope_view{tables, caller.scope()}.check_own_task(id);
}

using task_check = scope_refusal (*)(const table_reader&, const v1::Caller&, std::uint64_t, const v1::TaskStatus&);

template <task_check Check>
constexpr auto about_task =
    [](const table_reader& tables, const v1::Caller& caller, const auto& request) -> scope_refusal {
  if (request.task_id() == 0) return std::nullopt;
  const auto status = views::read_status(tables, request.task_id());
  if (!status) return views::no_such_task(task_id{request.task_id()});
  return Check(tables, caller, request.task_id(), *status);
};

constexpr auto about_plan_change = [](const table_reader& tables, const v1::Caller& caller, const auto& request) {
  return scope_view{tables, caller.scope()}.check_plan(request.plan_id());
};

constexpr auto about_plan = [](const table_reader& tables, const v1::Caller& caller,
                               const auto& request) -> scope_refusal {
  if (!tables.get(table::plan, key{}.u64(request.plan_id()))) return views::no_such_plan(plan_id{request.plan_id()});
  return about_plan_change(tables, caller, request);
};

constexpr auto about_schedule = [](const table_reader& tables, const v1::Caller& caller, const auto& request) {
  return scope_view{tables, caller.scope()}.check_schedule(request.name());
};

constexpr auto about_definition = [](const table_reader& tables, const v1::Caller& caller,
                                     const auto& request) -> scope_refusal {
  const auto stored = read_definition(tables, request.name(), request.version());
  return stored ? check_plan_scope(caller.scope(), stored->create_plan()) : std::nullopt;
};

constexpr auto about_tree = [](const table_reader& tables, const v1::Caller& caller, const auto& request) {
  return check_tree_in_scope(tables, caller, request.tree());
};

constexpr auto about_worker = [](const table_reader& tables, const v1::Caller& caller, const auto& request) {
  return check_own_worker(tables, caller, request.worker_id());
};

using request_check = scope_refusal (*)(const table_reader&, const v1::Caller&, const Message&);

template <class Request, auto Check>
std::pair<const google::protobuf::Descriptor* const, request_check> checked() {
  return {Request::descriptor(), [](const table_reader& tables, const v1::Caller& caller, const Message& request) {
            return Check(tables, caller, static_cast<const Request&>(request));
          }};
}

}  // namespace

std::optional<error> check_task_read(const table_reader& tables, const v1::Caller& caller, std::uint64_t id,
                                     const v1::TaskStatus& status) {
  if (caller.is_only_worker()) return check_held(tables, caller, id, status);
  if (scope_view{tables, caller.scope()}.has_task(id, status)) return std::nullopt;
  return outside_scope(caller.scope(), "task " + to_string(task_id{id}), "task_id");
}

std::optional<error> check_read_by_key(const table_reader& tables, const v1::Caller& caller, std::uint64_t task) {
  if (!caller.has_scope() || scope_view{tables, caller.scope()}.has_task(task)) return std::nullopt;
  return outside_scope(caller.scope(), "the task with this key has been purged, or", "unique_key");
}

std::optional<error> check_scoped_request(const table_reader& tables, const v1::Caller& caller,
                                          const Message& request) {
  // Never destroyed, because other threads may outlive main().
  static const auto* const checks = new std::map<const google::protobuf::Descriptor*, request_check>{
      checked<v1::GetTaskLogsRequest, about_task<check_task_read>>(),
      checked<v1::GetJournalRequest, about_task<check_task_read>>(),
      checked<v1::GetReplyRequest, about_task<check_task_read>>(),
      checked<v1::GetPublishedRequest, about_task<check_task_read>>(),
      checked<v1::GetStreamRequest, about_task<check_task_read>>(),
      checked<v1::CreateTaskTokenRequest, about_task<check_task_read>>(),
      checked<v1::GetStepInputsRequest, about_task<check_task_and_plan>>(),
      checked<v1::ExplainTaskRequest, about_task<check_task_and_plan>>(),
      checked<v1::CheckDependenciesRequest, about_task<check_task_and_plan>>(),
      checked<v1::GetTaskTreeRequest, about_task<check_held>>(),
      checked<v1::GetTaskPieceRequest, about_task<check_held>>(),
      checked<v1::GetPlanStatusRequest, about_plan>(),
      checked<v1::GetNextStepRequest, about_plan>(),
      checked<v1::AnswerStepRequest, about_plan_change>(),
      checked<v1::RerunPlanRequest, about_plan_change>(),
      checked<v1::ResumeScheduleRequest, about_schedule>(),
      checked<v1::TriggerScheduleRequest, about_schedule>(),
      checked<v1::GetScheduleRequest, about_schedule>(),
      checked<v1::GetDefinitionRequest, about_definition>(),
      checked<v1::RunDefinitionRequest, about_definition>(),
      checked<v1::GetTreeRequest, about_tree>(),
      checked<v1::GetPieceRequest, about_tree>(),
      checked<v1::HeartbeatRequest, about_worker>(),
      checked<v1::ReportTasksRequest, about_worker>(),
  };
  const auto found = checks->find(request.GetDescriptor());
  return found == checks->end() ? std::nullopt : found->second(tables, caller, request);
}

}  // namespace hive::core
