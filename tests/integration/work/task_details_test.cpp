// Descriptions, annotations, subjects and the logs of parts, through hivectl.
#include <catch2/catch.hpp>
#include <fstream>

#include "tests/integration/support/ask_hivectl.hpp"

using namespace hive;
using namespace hive::test;

TEST_CASE("hivectl sets, changes and filters by a task's stage and annotations") {
  const node server;
  const auto id = created(server, {"--description", "why", "--stage", "new", "--annotation", "a=1"}, "true");
  const auto other = created(server, {}, "false");
  ask(server, {"task", "annotate", id, "--stage", "review", "--set", "b=x=y", "--remove", "a"});
  const auto tasks =
      ask(server, {"task", "list", "--stage", "review", "--annotation", "b=x=y", "--with-payload"})["tasks"];
  REQUIRE(tasks.size() == 1);
  CHECK(tasks[0]["spec"]["description"] == "why");
  CHECK(tasks[0]["spec"]["payload"]["argv"][2] == "true");
  CHECK(tasks[0]["status"]["annotations"] == nlohmann::json{{"b", "x=y"}});
  CHECK(tasks[0]["status"]["updated_at"] >= tasks[0]["status"]["created_at"]);
  CHECK(server.ctl({"task", "annotate", id}).status == 2);
  CHECK(server.ctl({"task", "annotate", id, "--no-stage", "--if-revision", "1"}).status ==
        exit_status(errc::failed_precondition));

  CHECK(server.ctl({"task", "cancel", "--type", "process", "--stage", "review"}).status == 0);
  CHECK(state_of(server, id) == "canceled");
  CHECK(state_of(server, other) == "queued");
  ask(server, {"task", "annotate", id, "--no-stage"});
  CHECK_FALSE(ask(server, {"task", "get", id})["status"].contains("stage"));
}

TEST_CASE("hivectl sets the whole retry policy and the start time") {
  const node server;
  const auto id = created(server,
                          {"--backoff-max", "5m", "--backoff-multiplier", "1.5", "--backoff-jitter", "0.25",
                           "--start-at", "2100-01-01T00:00:00Z"},
                          "true");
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
