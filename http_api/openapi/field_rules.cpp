#include "http_api/openapi/field_rules.hpp"

#include <map>
#include <string_view>
#include <vector>

namespace hive::gateway {
namespace {

using json = nlohmann::ordered_json;
using field_lists = std::map<std::string_view, std::vector<const char*>>;

json listed_fields(const field_lists& lists, const std::string& name) {
  json fields = json::array();
  if (const auto found = lists.find(name); found != lists.end())
    for (const char* field : found->second) fields.push_back(field);
  return fields;
}

}  // namespace

void confine_bounds_to_requests(json& schemas) {
  const auto confine = [&schemas](const char* name, const char* field, const char* bound) {
    json& property = schemas.at(name).at("properties").at(field);
    json value = std::move(property.at(bound));
    property.erase(bound);
    property["x-bounds-in-requests"][bound] = std::move(value);
  };
  confine("Limit", "name", "maxLength");            // a read of a limit that is not set repeats any name
  confine("ListTasksRequest", "limit", "maximum");  // a bulk change ignores the page size of its filter, and keeps it
}

json required_in_requests(const std::string& name) {
  static const field_lists required{
      {"Axis", {"name", "values"}},
      {"LimitUse", {"name"}},
      {"Fairness", {"key"}},
      {"Unique", {"key"}},
      {"OutputSpec", {"name"}},
      {"CreatePlanRequest", {"document"}},
      {"PlanDocument", {"steps"}},
      {"PlanStepSpec", {"name"}},
      {"PlanParameter", {"name"}},
      {"ParameterColumn", {"name"}},
      {"StepRepeat", {"until", "max_rounds"}},
      {"ExitRule", {"action"}},
      {"PlanFile", {"text"}},
      {"SetScheduleRequest", {"spec"}},
      {"ScheduleSpec", {"name"}},
      {"DefinitionCall", {"name"}},
      {"Rate", {"count", "per_ms"}},
      {"Limit", {"name"}},
      {"Queue", {"name"}},
      {"CreateHoldRequest", {"name"}},
      {"BulkChange", {"action", "filter"}},
      {"WorkerSpec", {"name"}},
      {"TaskReport", {"task_id", "attempt"}},
      {"JournalKey", {"kind", "name", "count"}},
      {"SignalByKeyRequest", {"unique_key", "name"}},
      {"PublishedValue", {"name"}},
      {"StreamEmit", {"step"}},
      {"GetTasksRequest", {"task_ids"}},
      {"Webhook", {"name", "url"}},
      {"CreateTokenRequest", {"role"}},
      {"TaskEvent", {"name"}},
      {"WorkflowEvent", {"name"}},
      {"WantedPiece", {"hash", "bytes"}},
  };
  return listed_fields(required, name);
}

json never_empty_in_responses(const std::string& name) {
  static const field_lists never_empty{
      {"Status", {"code", "message"}},
      {"StatusResponse", {"version", "role", "now_at", "data_dir"}},
      {"TypeCounts", {"type"}},
      {"QueueCounts", {"name"}},
      {"LimitCounts", {"name"}},
      {"ActivityPeriod", {"begin_at"}},
      {"GetTypeStatsResponse", {"now_at"}},
      {"TypeStats", {"type", "current", "previous"}},
      {"TypeFigures", {"begin_at"}},
      {"VersionMark", {"version", "first_seen_at"}},
      {"WebhookSummary", {"name", "state"}},
      {"Task", {"id", "spec", "status", "revision"}},
      {"TaskStatus", {"state", "created_at"}},
      {"TaskAssignment", {"task_id", "spec"}},
      {"ParentLink", {"task_id"}},
      {"FileRef", {"tree"}},
      {"ResourceShare", {"name", "amount"}},
      {"ResourceLoad", {"name", "total", "used"}},
      {"ErrorGroup", {"id", "type", "reason", "task_id", "first_at", "last_at"}},
      {"ExplainTaskResponse", {"state", "summary"}},
      {"ExplainedExpression", {"field", "expression"}},
      {"Name", {"name"}},
      {"FailedPlan", {"plan_id", "step_name"}},
      {"StepInput", {"step_name", "task_id"}},
      {"GetJournalResponse", {"journal", "state"}},
      {"JournalEntry", {"key"}},
      {"SignalTaskResponse", {"task_id"}},
      {"RequestReply", {"outcome"}},
      {"GetReplyResponse", {"task_id"}},
      {"GetPublishedResponse", {"task_id", "state", "revision"}},
      {"StreamItem", {"id", "kind", "try_id", "step", "time_at"}},
      {"ApproveTaskResponse", {"key", "state"}},
      {"CreatePlanResponse", {"plan_id"}},
      {"Plan", {"id", "spec", "status", "revision"}},
      {"PlanSpec", {"first_step_task_id"}},
      {"PlanStatus", {"state", "created_at"}},
      {"StepView", {"name", "task_id", "state"}},
      {"RerunStep", {"name", "action"}},
      {"AnswerStepResponse", {"task_id", "state"}},
      {"ControlPlanResponse", {"state"}},
      {"Definition", {"name"}},
      {"DefinitionRun", {"plan_id", "state", "created_at"}},
      {"DefinePlanResponse", {"definition"}},
      {"GetDefinitionResponse", {"definition"}},
      {"Schedule", {"spec", "status"}},
      {"ScheduleFiring", {"fire_at"}},
      {"ScheduleTime", {"local"}},
      {"SetScheduleResponse", {"schedule"}},
      {"GetScheduleResponse", {"schedule"}},
      {"SetLimitResponse", {"limit"}},
      {"GetLimitResponse", {"limit"}},
      {"LimitView", {"limit"}},
      {"LimitHolder", {"task_id", "since_at"}},
      {"SetQueueResponse", {"queue"}},
      {"QueueView", {"queue"}},
      {"Hold", {"name"}},
      {"CreateHoldResponse", {"hold"}},
      {"BulkChange", {"id", "created_at"}},
      {"Refusal", {"message"}},
      {"StartBulkChangeResponse", {"change"}},
      {"StopBulkChangeResponse", {"change"}},
      {"GetBulkChangeResponse", {"change"}},
      {"Worker", {"id", "spec", "state", "registered_at"}},
      {"RegisterWorkerResponse", {"worker"}},
      {"GetWorkerResponse", {"worker"}},
      {"WebhookPost", {"time_at"}},
      {"SetWebhookResponse", {"webhook"}},
      {"TestWebhookResponse", {"post"}},
      {"Event", {"time_at"}},
      {"WorkerEvent", {"name"}},
      {"TokenEvent", {"name"}},
      {"LimitEvent", {"name"}},
      {"QueueEvent", {"name"}},
      {"HoldEvent", {"name"}},
      {"WebhookEvent", {"name"}},
      {"RuleEvent", {"name"}},
      {"ScheduleEvent", {"name"}},
      {"DefinitionEvent", {"name"}},
      {"Token", {"name", "role", "created_at"}},
      {"CreateTokenResponse", {"token", "secret"}},
      {"CreateTaskTokenResponse", {"token", "expires_at"}},
      {"AddTreeResponse", {"file"}},
      {"ClusterStatusResponse", {"role"}},
      {"ClusterMember", {"node_id", "endpoint", "role"}},
  };
  return listed_fields(never_empty, name);
}

json example_of(const std::string& name) {
  static const std::map<std::string_view, const char*> examples{
      {"NewTask", R"({"type": "process", "payload": {"argv": ["echo", "hello"]}, "labels": {"team": "web"},
                      "retry": {"max_attempts": 5}, "timeouts": {"run_ms": 60000}})"},
      {"NewTaskBatch", R"([{"type": "resize", "payload": {"image": "a.png"}},
                           {"type": "resize", "payload": {"image": "b.png"}, "priority": 10}])"},
      {"TaskStatusUpdate", R"({"stage": "review", "annotations": {"ticket": "OPS-7"}})"},
      {"MoveTasksRequest", R"({"queue": "night", "priority": 3})"},
      {"CancelTasksRequest", R"({"message": "no longer needed", "grace_ms": 30000})"},
      {"CreatePlanRequest", R"({"document": {"name": "release", "steps": [
          {"name": "build", "task": {"type": "process", "payload": {"argv": ["make"]}}},
          {"name": "approve", "needs": ["build"], "wait": {"is_approval": true}}]}})"},
      {"SubmitPlanFileRequest", R"({"file": {"name": "hello.yaml", "text": "steps: [{name: a, run: echo hello}]"}})"},
      {"DefinePlanRequest", R"({"file": {"name": "greet.yaml",
          "text": "params: {who: world}\nsteps: [{name: a, run: 'echo ${{ params.who }}'}]"}})"},
      {"RunDefinitionRequest", R"({"arguments": {"who": "hive"}})"},
      {"SetScheduleRequest", R"({"spec": {"name": "nightly", "cron": ["30 2 * * *"], "time_zone": "Europe/Berlin",
                                          "task": {"type": "backup"}}})"},
      {"Limit", R"({"name": "payments-api", "max_running": 10, "rate": {"count": 100, "per_ms": 60000}})"},
      {"Queue", R"({"name": "night", "max_running": 4})"},
      {"CreateHoldRequest", R"({"name": "type:resize", "message": "the image store is down"})"},
      {"BulkChange", R"({"action": "retry", "filter": {"states": ["failed"], "type": "resize"}, "rate": 100})"},
      {"PublishItem", R"({"task": {"name": "report.mailed", "data": {"to": "finance"}}})"},
      {"CreateTokenRequest", R"({"name": "ci", "role": "submitter", "lifetime_ms": 86400000})"},
      {"OpenSessionRequest", R"({"name": "resizer-1", "slots": 4, "task_types": ["resize"]})"},
  };
  const auto found = examples.find(name);
  return found == examples.end() ? json{} : json::parse(found->second);
}

}  // namespace hive::gateway
