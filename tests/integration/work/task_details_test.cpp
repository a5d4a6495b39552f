// Descriptions, annotations, subjects and the logs of parts, through hivectl.
#include <catch2/catch.hpp>
#include <fstream>

#include "tests/integration/support/ask_hivectl.hpp"

using namespace hive;
using namespace hive::test;

namespace {

std::string id_of(const nlohmann::json& answer) { return answer.at("task_id").get<std::string>(); }

}  // namespace

TEST_CASE("hivectl sets, changes and filters by a task's stage and annotations") {
  const node server;
  const auto id = id_of(
      ask(server, {"task", "create", "--description", "why", "--stage", "new", "--annotation", "a=1", "--", "true"}));
  created(server, {}, "false");
  ask(server, {"task", "annotate", id, "--stage", "review", "--set", "b=x=y", "--remove", "a"});
  const auto tasks =
      ask(server, {"task", "list", "--stage", "review", "--annotation", "b=x=y", "--with-payload"})["tasks"];
  REQUIRE(tasks.size() == 1);
  CHECK(tasks[0]["spec"]["description"] == "why");
  CHECK(tasks[0]["spec"]["payload"]["argv"][0] == "true");
  CHECK(tasks[0]["status"]["annotations"] == nlohmann::json{{"b", "x=y"}});
  CHECK(tasks[0]["status"]["updated_at"] >= tasks[0]["status"]["created_at"]);
  CHECK(server.ctl({"task", "annotate", id}).status == 2);
  CHECK(server.ctl({"task", "annotate", id, "--no-stage", "--if-revision", "1"}).status ==
        exit_status(errc::failed_precondition));

  ask(server, {"task", "annotate", id, "--no-stage"});
  CHECK_FALSE(ask(server, {"task", "get", id})["status"].contains("stage"));
}

TEST_CASE("bulk changes and error groups select tasks by stage and annotation together") {
  const node server;
  const auto worker = server.start_process_worker("w", 1);
  const auto make = [&server](const std::string& stage, const std::string& annotation) {
    return created(server, {"--stage", stage, "--annotation", annotation, "--delay", "1h", "--max-attempts", "1"},
                   "false");
  };
  const auto id = make("s", "a=1");
  const std::vector others{make("s", "a=2"), make("t", "a=1")};
  const auto run = [&server](std::vector<std::string> arguments) {
    arguments.insert(arguments.end(), {"--type", "process"});
    const auto done = server.ctl(arguments);
    INFO(done.output);
    REQUIRE(done.status == 0);
    return done.output;
  };
  CHECK(run({"task", "reprioritize", "--stage", "s", "--annotation", "a=1", "--priority", "3"}).starts_with("1 "));
  CHECK(run({"task", "cancel", "--stage", "s", "--annotation", "a=1"}).starts_with("1 "));
  CHECK(run({"task", "retry", "--stage", "s", "--annotation", "a=1"}).starts_with("1 "));
  CHECK(run({"task", "move", "--stage", "s", "--annotation", "a=1", "--delay", "0s"}).starts_with("1 "));
  REQUIRE(becomes(server, id, "failed"));
  CHECK(run({"task", "failures", "--stage", "s", "--annotation", "a=1"}).find(id) != std::string::npos);
  CHECK(run({"task", "failures", "--stage", "t"}).find(id) == std::string::npos);
  CHECK(run({"task", "purge", "--stage", "s", "--annotation", "a=1"}).starts_with("1 "));
  for (const auto& other : others) CHECK(state_of(server, other) == "scheduled");
}

TEST_CASE("the tasks of a schedule get its description, annotations, retry policy and matrix") {
  const node server;
  const auto check_next_run = [&server](const std::string& word, int backoff_max_ms) {
    ask(server, {"schedule", "trigger", "s"});
    const auto task = ask(server, {"task", "list", "--stage", word, "--annotation", "k=" + word})["tasks"].at(0);
    CHECK(task["spec"]["description"] == word);
    CHECK(task["spec"]["retry"]["backoff_max_ms"] == backoff_max_ms);
    CHECK(task["spec"]["retry"]["backoff_multiplier_permille"] == 3'000);
    CHECK(task["spec"]["retry"]["jitter_permille"] == 500);
    CHECK(task["items"]["total"] == 4);
  };
  ask(server, {"schedule",
               "create",
               "s",
               "--cron",
               "@yearly",
               "--description",
               "old",
               "--stage",
               "old",
               "--annotation",
               "k=old",
               "--backoff-max",
               "5s",
               "--backoff-multiplier",
               "3",
               "--backoff-jitter",
               "0.5",
               "--axis",
               "n=[1,2,3]",
               "--exclude",
               R"([{"n":1}])",
               "--include",
               "[8,9]",
               "--",
               "true"});
  check_next_run("old", 5'000);
  ask(server, {"schedule",
               "update",
               "s",
               "--description",
               "new",
               "--stage",
               "new",
               "--annotation",
               "k=new",
               "--backoff-max",
               "6s",
               "--backoff-multiplier",
               "3",
               "--backoff-jitter",
               "0.5",
               "--axis",
               "n=[1,2,3,4]",
               "--exclude",
               R"([{"n":1}])",
               "--include",
               "[9]",
               "--",
               "true"});
  check_next_run("new", 6'000);
}

TEST_CASE("hivectl sets the whole retry policy and the start time") {
  const node server;
  const auto id = id_of(ask(server, {"task", "create", "--backoff-max", "5m", "--backoff-multiplier", "1.5",
                                     "--backoff-jitter", "0.25", "--start-at", "2100-01-01T00:00:00Z", "--", "true"}));
  const auto task = ask(server, {"task", "get", id});
  CHECK(task["spec"]["retry"]["backoff_max_ms"] == 300'000);
  CHECK(task["spec"]["retry"]["backoff_multiplier_permille"] == 1'500);
  CHECK(task["spec"]["retry"]["jitter_permille"] == 250);
  CHECK(task["status"]["due_at"] == "2100-01-01T00:00:00.000Z");
}

TEST_CASE("hivectl publishes and follows events about a subject") {
  const node server;
  for (const char* subject : {"order 17", "order 18"}) {
    ask(server, {"events", "publish", "order.paid", "--subject", subject, "--metadata", R"({"source":"shop"})"});
  }
  const auto event = ask(server, {"events", "tail", "--from-start", "--limit", "1", "--subject", "order 18"});
  CHECK(event["task"]["subject"] == "order 18");
  CHECK(event["task"]["metadata"]["source"] == "shop");
}

TEST_CASE("the log of a plan or an array is that of its parts, each line with its name") {
  const node server;
  const auto worker = server.start_process_worker("w", 1);
  const auto array = created(server, {"--array", "5-6"}, "echo item $HIVE_ITEM; printf open");
  REQUIRE(becomes(server, array, "completed"));
  CHECK(server.ctl({"task", "logs", array}).output == "[0] item 5\n[0] open\n[1] item 6\n[1] open\n");

  const auto file = server.folder() / "plan.yaml";
  std::ofstream{file} << "steps:\n- {name: build, run: 'echo built; echo warned >&2'}\n"
                         "- {name: test, needs: build, array: 1-2, run: 'echo ok $HIVE_ITEM'}\n";
  const auto plan = ask(server, {"plan", "submit", file.string()})["plan_id"].get<std::string>();
  CHECK(server.ctl({"task", "logs", "--follow", "--only-stdout", plan}).output ==
        "[build] built\n[test[0]] ok 1\n[test[1]] ok 2\n");
  CHECK(server.ctl({"task", "logs", "--only-stderr", plan}).output == "[build] warned\n");
}

TEST_CASE("hivectl creates an array from a matrix") {
  const node server;
  const auto worker = server.start_process_worker("w", 1);
  const auto id =
      ask(server, {"task", "create", "--axis", R"(os=["a","b"])", "--axis", "n=[1,2]", "--exclude", R"([{"os":"b"}])",
                   "--include", R"([{"os":"c"}])", "--max-parallel", "1", "--wait", "--", "true"})["id"]
          .get<std::string>();
  const auto listed = ask(server, {"task", "list", "--array", id, "--with-result"});
  auto items = nlohmann::json::array();
  for (const auto& task : listed["tasks"]) {
    items.push_back(task["item"]);
    CHECK(task["result"]["payload"]["exit_code"] == 0);
  }
  CHECK(items == nlohmann::json::parse(R"([{"os":"a","n":1}, {"os":"a","n":2}, {"os":"c"}])"));
  CHECK(server.ctl({"task", "create", "--axis", "os=a", "--", "true"}).status == exit_status(errc::invalid_argument));
}

TEST_CASE("a worker that is registered manually has metadata") {
  const node server;
  ask(server, {"worker", "register", "planner", "--metadata", R"({"model":"small"})"});
  CHECK(ask(server, {"worker", "get", "planner"})["spec"]["metadata"]["model"] == "small");
}
