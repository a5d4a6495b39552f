// A request that asks for nothing gets the safe defaults wherever it becomes a command, and the log states them.
#include <google/protobuf/text_format.h>

#include "actors/plans/definition_preparation.hpp"
#include "base/message_parts.hpp"
#include "core/machine/logged_entry.hpp"
#include "replication/log/table_log_store.hpp"
#include "tests/actors/replicator/cluster_fixture.hpp"

namespace hive {
namespace {

template <class Message>
Message parsed(const std::string& text) {
  Message message;
  REQUIRE(google::protobuf::TextFormat::ParseFromString(text, &message));
  return message;
}

const std::string function_task = "type: 'send'";
const std::string command_task = R"(type: 'process' payload: '{"argv": ["true"]}')";
const std::string raw_steps = "steps { name: 'function' task { " + function_task + " } }" +  //
                              "steps { name: 'command' task { " + command_task + " } }" +
                              "steps { name: 'cleanup' is_finally: true task { " + function_task + " } }" +
                              "steps { name: 'optional' is_finally: true fails_plan: false task { " + function_task +
                              " } }";
/// The same steps, and a sub-plan that has them too.
const std::string nested_steps = "steps { name: 'inner' sub_plan { document { " + raw_steps + " } } }" + raw_steps;

void check_flags(const v1::PlanDocument& head) {
  CHECK(head.is_strict());
  CHECK(head.has_guarded_steps());
  CHECK(head.has_hermetic_cache());
  CHECK(head.has_guarded_inputs());
}

template <class Steps>
void check_steps(const Steps& steps, std::uint32_t fallback_attempts) {
  std::map<std::string, v1::PlannedStep> named;
  for (const v1::PlannedStep& one : steps) named[one.step().name()] = one;
  CHECK(named.at("function").task().retry().fallback_attempts() == fallback_attempts);
  CHECK(named.at("command").task().retry().fallback_attempts() == 0);
  CHECK(named.at("cleanup").step().fails_plan());
  CHECK_FALSE(named.at("optional").step().fails_plan());
}

/// For a plan of `nested_steps`. The steps of a sub-plan get their `max_attempts` only when it starts.
void check_plan(const v1::CreatePlan& plan, std::uint32_t attempts) {
  const std::uint32_t fallback_attempts = attempts == 10 ? 10 : 0;
  check_flags(plan.begin().document());
  check_steps(plan.steps(), fallback_attempts);
  CHECK(plan.steps(1).task().retry().max_attempts() == attempts);
  CHECK(plan.steps(2).task().retry().max_attempts() == 3);
  REQUIRE(plan.begin().documents().plans_size() == 1);
  check_flags(plan.begin().documents().plans(0).head());
  check_steps(plan.begin().documents().plans(0).steps(), fallback_attempts);
}

/// A cluster of one member, whose log shows the commands.
struct logging_node : test::cluster_fixture {
  /// Each test runs with and without the setting tasks.retry_attempts.
  void start_node() {
    prepare(1).context->config.cluster.peers = {"1=" + endpoint(1)};
    if (GENERATE(false, true)) {
      members.at(1).context->fallback_attempts = 0;
      attempts = members.at(1).context->limits.retry_attempts;
    }
    start(1);
    await_leader();
  }

  template <class Response, class Handle, class Request>
  Response accepted(const Handle& receiver, const Request& request) {
    auto response = call<Response>(receiver, request);
    if (!response) FAIL(to_string(response.failure()));
    if constexpr (requires { response->items(0).status(); }) {
      for (const auto& item : response->items()) {
        if (!is_ok(item.status())) FAIL(item.status().message());
      }
    }
    return *response;
  }

  /// The newest command of this kind. A member of release 1.4.0 would not store an explicit false, so none has one.
  v1::Command logged(v1::Command::BodyCase kind) {
    const auto tables = members.at(1).store->write();
    const replication::table_log_store log{*tables};
    v1::Command found;
    for (replication::log_index index = 1; index <= log.load().last; ++index) {
      const auto entry = log.read(index);
      if (entry == nullptr || entry->type != replication::entry_type::command) continue;
      for (const v1::Command& one : core::read_logged_entry(index, entry->payload).commands()) {
        if (one.body_case() == kind) found = one;
      }
    }
    REQUIRE(found.body_case() == kind);
    for_each_part<v1::Unique>(
        found, [](const v1::Unique& unique) { CHECK(unique.has_is_type_checked() == unique.is_type_checked()); });
    for_each_part<v1::PlanStepSpec>(found, check_no_false);
    return found;
  }

  /// Runs a workflow, and reports its first journal entry.
  v1::Command record(const std::string& text) {
    const node_directory& directory = members.at(1).runtime->directory();
    const auto inbox = std::make_shared<test::session_inbox>();
    const caf::actor session = sessions.emplace_back(system.spawn(test::recording_session, inbox));
    caf::anon_send(session, test::actor_task([&](caf::event_based_actor* self) {
                     self->request(caf::actor_cast<worker_registry_actor>(directory.worker_registry), caf::infinite,
                                   parsed<v1::RegisterWorkerRequest>(R"(is_executor: true spec {
                                     name: 'w' slots: 1 incarnation: 1 journal_level: 23
                                     workflows { type: 'noop' is_structured: true is_guarded: true } })"))
                         .then([this](const v1::RegisterWorkerResponse& response) { worker = response.worker(); });
                   }));
    settle();
    REQUIRE(create(1, 1));
    advance(std::chrono::milliseconds{100});
    REQUIRE(inbox->assignments.size() == 1);
    v1::ReportTasksRequest request;
    request.set_worker_id(worker.id());
    request.set_session(worker.session());
    v1::TaskReport& report = *request.add_reports();
    report.set_task_id(inbox->assignments[0].task_id());
    report.set_attempt(1);
    *report.mutable_record() = parsed<v1::JournalRecord>(text);
    accepted<v1::ReportTasksResponse>(caf::actor_cast<dispatcher_actor>(directory.dispatcher), request);
    v1::Command command = logged(v1::Command::kReport);
    REQUIRE(command.child_refusal().message() == "");
    return command;
  }

  /// The spec with which a task of this text enters the log, by each way that a single task can be asked for.
  v1::TaskSpec logged_task(const std::string& way, const std::string& text) {
    if (way == "create") {
      accepted<v1::CreateTasksResponse>(tasks(1), parsed<v1::CreateTasksRequest>("specs { " + text + " }"));
      return logged(v1::Command::kCreateTask).create_task().spec();
    }
    if (way == "schedule") {
      accepted<v1::SetScheduleResponse>(
          plans(1), parsed<v1::SetScheduleRequest>("spec { name: 's' every_ms: 3600000 task { " + text + " } }"));
      return logged(v1::Command::kSetSchedule).set_schedule().spec().task();
    }
    if (way == "signal") {
      accepted<v1::SignalTaskResponse>(
          tasks(1), parsed<v1::SignalTaskRequest>("unique_key: 'k' name: 'go' start { " + text + " }"));
      return logged(v1::Command::kSignalTask).signal_task().start();
    }
    if (way == "delivery") {
      const auto command =
          record("key { kind: KIND_STEP name: 'send' count: 1 } deliver { unique_key: 'k' name: 'go' start { " + text +
                 " } }");
      return command.report().record().deliver().start();
    }
    REQUIRE(way == "call");
    return record(call_key + "call { task { " + text + " } }").report().record().call().task();
  }

  // NOLINTNEXTLINE(misc-no-recursion): the documents of the tests are two levels deep
  static void check_no_false(v1::PlanStepSpec& step) {
    CHECK(step.has_fails_plan() == step.fails_plan());
    if (step.has_sub_plan()) for_each_part<v1::PlanStepSpec>(*step.mutable_sub_plan(), check_no_false);
  }

  const std::string call_key = "key { kind: KIND_CALL name: 'child' count: 1 }";
  std::uint32_t attempts = 10;
  v1::Worker worker;
};

}  // namespace

TEST_CASE_METHOD(logging_node, "a task gets the request defaults, however it is asked for") {
  const std::string way = GENERATE("create", "schedule", "signal", "delivery", "call");
  CAPTURE(way);
  start_node();
  SECTION("attempts") { CHECK(logged_task(way, function_task).retry().max_attempts() == attempts); }
  SECTION("its own attempts") {
    CHECK(logged_task(way, function_task + " retry { max_attempts: 2 }").retry().max_attempts() == 2);
  }
  SECTION("a command with outputs") {
    const v1::TaskSpec spec = logged_task(way, command_task + " outputs { name: 'o' path: 'o' }");
    CHECK(spec.retry().max_attempts() == 3);
    CHECK(std::ranges::count(spec.worker_features(), "background_wait") == 1);
  }
  SECTION("a unique key") {
    const v1::Unique unique = logged_task(way, function_task + " unique { key: 'k' }").unique();
    CHECK(unique.is_type_checked());
    CHECK_FALSE(unique.is_serial());
    CHECK(unique.keeps_signals() == (way == "signal" || way == "delivery"));
  }
  SECTION("a unique key that any type may hold") {
    CHECK_FALSE(
        logged_task(way, function_task + " unique { key: 'k' is_type_checked: false }").unique().is_type_checked());
  }
  SECTION("a unique key that lasts while the task waits") {
    CHECK(logged_task(way, function_task + " unique { key: 'k' lasting: WAITING }").unique().is_serial());
  }
}

TEST_CASE_METHOD(logging_node, "a task with both keys keeps the one that is merged") {
  start_node();
  CHECK(logged_task("create", function_task + " idempotency_key: 'i' unique { key: 'k' }").keeps_merged_key());
}

TEST_CASE_METHOD(logging_node, "a task that a message starts keeps its signals, even if it names no unique key") {
  const std::string way = GENERATE("signal", "delivery");
  start_node();
  const v1::Unique unique = logged_task(way, function_task).unique();
  CHECK(unique.key() == "k");
  CHECK(unique.keeps_signals());
}

TEST_CASE_METHOD(logging_node, "a plan gets the request defaults, however it is asked for") {
  start_node();
  const std::string parent = "type: 'plan' unique { key: 'k' }";
  const auto check_parent = [](const v1::TaskSpec& spec) { CHECK(spec.unique().is_type_checked()); };
  SECTION("a request") {
    accepted<v1::CreatePlanResponse>(
        plans(1), parsed<v1::CreatePlanRequest>("parent_spec { " + parent + " } document { " + nested_steps + " }"));
    const v1::CreatePlan plan = logged(v1::Command::kCreatePlan).create_plan();
    check_plan(plan, attempts);
    check_parent(plan.begin().parent_spec());
  }
  SECTION("an upload") {
    accepted<v1::UploadPlanPartResponse>(
        plans(1), parsed<v1::UploadPlanPartRequest>("upload_id: 1 is_last: true head { parent_spec { " + parent +
                                                    " } document {} }" + nested_steps));
    const v1::CreatePlan plan = logged(v1::Command::kCreatePlan).create_plan();
    check_plan(plan, attempts);
    check_parent(plan.begin().parent_spec());
  }
  SECTION("a definition, which keeps its explicit false when it runs") {
    // The supervisor would prepare it on a thread, which the test's scheduler does not allow.
    const auto request = parsed<v1::DefinePlanRequest>("name: 'd' document { " + nested_steps + " }");
    const v1::DefinePlan define = prepare_definition(*members.at(1).context, request).value().command;
    check_flags(define.document());
    check_plan(define.create_plan(), attempts);
    auto run = parsed<v1::CreatePlanRequest>("parent_spec { " + parent + " }");
    *run.mutable_document() = define.document();
    accepted<v1::CreatePlanResponse>(plans(1), run);
    const v1::CreatePlan plan = logged(v1::Command::kCreatePlan).create_plan();
    check_plan(plan, attempts);
    check_parent(plan.begin().parent_spec());
    check_parent(record(call_key + "call { definition: 'd' task { " + parent + " } }").report().record().call().task());
  }
  SECTION("a schedule") {
    accepted<v1::SetScheduleResponse>(
        plans(1), parsed<v1::SetScheduleRequest>("spec { name: 's' every_ms: 3600000 plan { " + nested_steps + " } }"));
    const v1::SetSchedule set = logged(v1::Command::kSetSchedule).set_schedule();
    check_flags(set.spec().plan());
    check_plan(set.plan(), attempts);
  }
  SECTION("a workflow's call") {
    const v1::CreatePlan plan =
        record(call_key + "call { task { " + parent + " } plan { " + nested_steps + " } }").child_plan();
    check_plan(plan, attempts);
    check_parent(plan.begin().parent_spec());
  }
}

TEST_CASE_METHOD(logging_node, "a document of release 1.4.0 says that a cleanup may fail by leaving the field out") {
  start_node();
  const std::string cleanup =
      "steps { name: 'a' task { type: 't' } } steps { name: 'z' is_finally: true task { type: 't' } }";
  SECTION("in a request") {
    accepted<v1::CreatePlanResponse>(
        plans(1), parsed<v1::CreatePlanRequest>("document { has_guarded_steps: true " + cleanup + " }"));
  }
  SECTION("in an upload") {
    accepted<v1::UploadPlanPartResponse>(
        plans(1), parsed<v1::UploadPlanPartRequest>(
                      "upload_id: 1 is_last: true head { document { has_guarded_steps: true } }" + cleanup));
  }
  const v1::PlanStep step = logged(v1::Command::kCreatePlan).create_plan().steps(1).step();
  CHECK(step.is_finally());
  CHECK_FALSE(step.fails_plan());
}

}  // namespace hive
