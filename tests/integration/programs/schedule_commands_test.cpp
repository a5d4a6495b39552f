// hivectl schedule: every option does what its help says, and mistakes are told by the option that made them.
#include <catch2/catch.hpp>
#include <fstream>
#include <nlohmann/json.hpp>

#include "tests/http_connection.hpp"
#include "tests/integration/support/ask_hivectl.hpp"

using namespace hive;
using namespace hive::test;
using nlohmann::json;

namespace {

using words = std::vector<std::string>;

finished ctl(const node& server, const words& arguments, int status = 0) {
  auto ended = server.ctl(arguments);
  INFO(arguments[0] << " " << arguments[1] << ": " << ended.output);
  REQUIRE(ended.status == status);
  return ended;
}

bool has(const std::string& text, const std::string& part) { return text.find(part) != std::string::npos; }

std::string file_of(const node& server, const std::string& name, const std::string& text) {
  const auto path = server.folder() / name;
  std::ofstream(path) << text;
  return path.string();
}

}  // namespace

TEST_CASE("a schedule's JSON has the retry policy of its runs, and the schedule still follows its queue") {
  const node server;
  ctl(server, {"queue", "create", "night", "--max-attempts", "7", "--run-timeout", "1m"});
  const json created =
      ask(server, {"schedule", "create", "s", "--every", "1h", "--queue", "night", "--backoff", "2s", "--", "true"});
  const json shown = ask(server, {"schedule", "show", "s"})["schedule"];
  for (const json& schedule : {created["schedule"], shown, ask(server, {"schedule", "list"})["schedules"][0]}) {
    const json& task = schedule["spec"]["task"];
    CHECK(task["retry"]["max_attempts"] == 7);
    CHECK(task["retry"]["backoff_initial_ms"] == 2000);
    CHECK(task["retry"]["backoff_max_ms"] == 60'000);
    CHECK(task["timeouts"]["run_ms"] == 60'000);
  }

  ctl(server, {"schedule", "update", "s", "--every", "2h"});
  ctl(server, {"queue", "update", "night", "--max-attempts", "9"});
  CHECK(ask(server, {"schedule", "show", "s"})["schedule"]["spec"]["task"]["retry"]["max_attempts"] == 9);
  // Clients that read a spec and set it again must not pin the defaults.
  const v1::Schedule stored = server.connect()->get_schedule("s")->schedule();
  CHECK(stored.spec().task().retry().max_attempts() == 0);
  CHECK(stored.status().run_retry().max_attempts() == 9);
}

TEST_CASE("what schedule create was told stands in the schedule") {
  const node server;
  // clang-format off
  const auto times = ask(server, {"schedule", "create", "nightly", "--cron", "30 2 * * *", "--cron", "@monthly",
      "--time-zone", "Europe/Berlin", "--until", "2037-01-01T00:00:00Z", "--overlap", "queue_all", "--catch-up", "all",
      "--catch-up-window", "2h", "--catch-up-max", "7", "--jitter", "5m", "--max-firings", "9", "--", "backup.sh", "/data"});
  const auto task = ask(server, {"schedule", "create", "often", "--every", "10m", "--offset", "2m", "--type", "t",
      "--title", "a title", "--payload", "5", "--content-type", "application/json", "--priority", "3", "--require", "gpu",
      "--label", "a=b", "--worker-label", "c=d", "--max-attempts", "4", "--backoff", "2s"});
  const auto limits = ask(server, {"schedule", "create", "array", "--every", "1h", "--type", "t", "--run-timeout", "1m",
      "--total-timeout", "2m", "--array", "1-5", "--max-parallel", "2", "--max-failures", "1"});
  // clang-format on
  const json& spec = times["schedule"]["spec"];
  CHECK(spec["cron"] == json{"30 2 * * *", "@monthly"});
  CHECK(spec["time_zone"] == "Europe/Berlin");
  CHECK(spec["end_at"] == "2037-01-01T00:00:00.000Z");
  CHECK(spec["overlap"] == "queue_all");
  CHECK(spec["catch_up"] == "all");
  CHECK(spec["catch_up_window_ms"] == 7'200'000);
  CHECK(spec["catch_up_max"] == 7);
  CHECK(spec["jitter_ms"] == 300'000);
  CHECK(spec["max_firings"] == 9);
  CHECK(times["next"].size() == 10);
  CHECK(times["notes"].size() == 2);
  const json shown = ask(server, {"schedule", "show", "nightly"})["schedule"];
  CHECK(shown["spec"]["task"]["payload"]["argv"] == json{"backup.sh", "/data"});

  CHECK(task["schedule"]["spec"]["every_ms"] == 600'000);
  CHECK(task["schedule"]["spec"]["offset_ms"] == 120'000);
  const json made = ask(server, {"schedule", "show", "often"})["schedule"]["spec"]["task"];
  CHECK(made["type"] == "t");
  CHECK(made["title"] == "a title");
  CHECK(made["payload"] == 5);
  CHECK(made["priority"] == 3);
  CHECK(made["required_capabilities"] == json{"gpu"});
  CHECK(made["labels"] == json{{"a", "b"}});
  CHECK(made["worker_selector"] == json{{"c", "d"}});
  CHECK(made["retry"]["max_attempts"] == 4);
  CHECK(made["retry"]["backoff_initial_ms"] == 2000);

  const json array = ask(server, {"schedule", "show", "array"})["schedule"]["spec"]["task"];
  CHECK(array["timeouts"]["run_ms"] == 60'000);
  CHECK(array["timeouts"]["total_ms"] == 120'000);
  CHECK(array["fan_out"]["range_last"] == 5);
  CHECK(array["fan_out"]["max_parallel"] == 2);
  CHECK(array["fan_out"]["max_failures"] == 1);
  CHECK(limits["schedule"]["spec"]["task"]["type"] == "t");

  const std::string items = file_of(server, "items", "[1, 2]\n");
  ctl(server, {"schedule", "create", "lines", "--every", "1h", "--type", "t", "--each-line", items});
  ctl(server, {"schedule", "create", "json", "--every", "1h", "--type", "t", "--from-json", items});
  ctl(server, {"schedule", "create", "waits", "--every", "1h", "--type", "t", "--queue-timeout", "9s"});
  CHECK(ask(server, {"schedule", "show", "json"})["schedule"]["spec"]["task"]["fan_out"]["items"] == json{1, 2});
  CHECK(ask(server, {"schedule", "list", "--limit", "2"})["schedules"].size() == 2);
  const std::string table = ctl(server, {"schedule", "list"}).output;
  CHECK(has(table, "30 2 * * *; @monthly Europe/Berlin"));
  CHECK(has(table, "every 10m + 2m"));
}

TEST_CASE("schedule update changes what is given, and leaves the rest") {
  const node server;
  ctl(server, {"schedule", "create", "s", "--every", "1h", "--jitter", "1m", "--", "first"});
  // clang-format off
  auto changed = ask(server, {"schedule", "update", "s", "--cron", "@daily", "--time-zone", "Asia/Kathmandu", "--until",
      "2037-01-01T00:00:00Z", "--overlap", "allow", "--catch-up", "none", "--catch-up-window", "2h", "--catch-up-max", "7"});
  // clang-format on
  json spec = changed["schedule"]["spec"];
  CHECK(spec["cron"] == json{"@daily"});
  CHECK(spec["every_ms"] == 0);
  CHECK(spec["jitter_ms"] == 60'000);
  CHECK(spec["overlap"] == "allow");
  CHECK(ask(server, {"schedule", "show", "s"})["schedule"]["spec"]["task"]["payload"]["argv"] == json{"first"});
  changed = ask(server, {"schedule", "update", "s", "--every", "2h", "--offset", "1m", "--jitter", "2m",
                         "--max-firings", "5", "--dry-run"});
  CHECK(changed["schedule"]["spec"]["every_ms"] == 7'200'000);
  CHECK(ask(server, {"schedule", "show", "s"})["schedule"]["spec"]["cron"] == json{"@daily"});
  // clang-format off
  ctl(server, {"schedule", "update", "s", "--type", "t", "--title", "new", "--payload", "6", "--content-type",
      "application/json", "--priority", "1", "--require", "x", "--label", "a=b", "--worker-label", "c=d", "--max-attempts",
      "2", "--backoff", "1s"});
  ctl(server, {"schedule", "update", "s", "--type", "u", "--run-timeout", "1m", "--total-timeout", "2m", "--array", "1-3",
      "--max-parallel", "1", "--max-failures", "5%"});
  // clang-format on
  spec = ask(server, {"schedule", "show", "s"})["schedule"]["spec"];
  CHECK(spec["task"]["type"] == "u");
  CHECK_FALSE(spec["task"].contains("payload"));  // a task is given whole
  const std::string items = file_of(server, "items", "[1, 2]\n");
  ctl(server, {"schedule", "update", "s", "--type", "t", "--each-line", items});
  ctl(server, {"schedule", "update", "s", "--type", "t", "--from-json", items});
  ctl(server, {"schedule", "update", "s", "--type", "t", "--queue-timeout", "9s"});
  const std::string plan = file_of(server, "p.yaml", "name: p\nparams: {a: 1}\nsteps:\n- {name: only, type: t}\n");
  ctl(server, {"schedule", "update", "s", "--plan", plan, "--param", "a=2"});
  spec = ask(server, {"schedule", "show", "s"})["schedule"]["spec"];
  CHECK_FALSE(spec.contains("task"));
  CHECK(spec["plan"]["arguments"] == json{{"a", 2}});
  CHECK(ctl(server, {"schedule", "update", "nobody", "--every", "1h"}, 12).output.find("no schedule") !=
        std::string::npos);
}

TEST_CASE("what a schedule makes counts for limits and queues, and has its unique key") {
  const node server;
  // clang-format off
  ctl(server, {"schedule", "create", "s", "--every", "300d", "--queue", "night", "--limit", "gpu:a=2", "--fair-key", "acme=3",
      "--unique", "u", "--unique-while", "waiting", "--unique-for", "2h", "--on-conflict", "return", "--", "true"});
  json task = ask(server, {"schedule", "show", "s"})["schedule"]["spec"]["task"];
  CHECK(task["queue"] == "night");
  CHECK(task["limits"] == json{{{"name", "gpu"}, {"key", "a"}, {"units", 2}}});
  CHECK(task["fairness"] == json{{"key", "acme"}, {"weight", 3}});
  CHECK(task["unique"]["key"] == "u");
  CHECK(task["unique"]["for_ms"] == 7'200'000);
  ctl(server, {"schedule", "trigger", "s"});
  CHECK(has(ctl(server, {"schedule", "trigger", "s"}, 13).output, "already has the same key"));
  CHECK(ask(server, {"task", "list", "--count"})["total"] == 1);
  ctl(server, {"schedule", "update", "s", "--queue", "day", "--limit", "cpu", "--fair-key", "other", "--unique", "v",
      "--unique-while", "always", "--unique-for", "1h", "--on-conflict", "reject", "--", "true"});
  // clang-format on
  task = ask(server, {"schedule", "show", "s"})["schedule"]["spec"]["task"];
  CHECK(task["queue"] == "day");
  CHECK(task["limits"][0]["name"] == "cpu");
  CHECK(task["unique"]["key"] == "v");
}

TEST_CASE("a schedule is made once, dry runs make nothing, and plans fire with their parameters") {
  const node server;
  const std::string plan = file_of(server, "p.yaml", "name: p\nparams: {at: never}\nsteps:\n- {name: only, type: t}\n");
  const auto dry = ctl(server, {"schedule", "create", "s", "--cron", "@daily", "--plan", plan, "--param",
                                "at=${{ schedule.fire_time }}", "--dry-run"});
  CHECK(has(dry.output, "nothing was changed"));
  CHECK(has(ctl(server, {"schedule", "show", "s"}, 12).output, "there is no schedule"));
  ctl(server,
      {"schedule", "create", "s", "--cron", "@daily", "--plan", plan, "--param", "at=${{ schedule.fire_time }}"});
  const auto again = ctl(server, {"schedule", "create", "s", "--cron", "@weekly", "--type", "t"}, 13);
  CHECK(has(again.output, "hivectl schedule update s"));

  const std::string fired = ctl(server, {"schedule", "trigger", "s"}).output;
  const json made = ask(server, {"plan", "status", fired.substr(0, fired.find('\n'))});
  CHECK(has(made.dump(), "\"at\":\"20"));
  CHECK(has(ctl(server, {"schedule", "show", "s"}).output, "running"));
}

TEST_CASE("a schedule is paused, resumed, triggered for the past, and deleted") {
  const node server;
  ctl(server, {"schedule", "create", "s", "--every", "1m", "--overlap", "allow", "--type", "t"});
  CHECK(has(ctl(server, {"schedule", "pause", "s", "--message", "holidays"}).output, "paused"));
  CHECK(has(ctl(server, {"schedule", "show", "s"}).output, "holidays"));
  CHECK(has(ctl(server, {"schedule", "next", "s"}).output, "the schedule is paused"));
  CHECK(has(ctl(server, {"schedule", "resume", "s"}).output, "next in"));
  const auto fired =
      ctl(server, {"schedule", "backfill", "s", "--from", "2026-01-01T00:00:00Z", "--to", "2026-01-01T00:05:00Z"});
  CHECK(std::count(fired.output.begin(), fired.output.end(), '\n') == 5);
  ctl(server, {"schedule", "backfill", "s", "--from", "2026-01-01T00:00:00Z"}, 2);
  CHECK(has(
      ctl(server, {"schedule", "backfill", "s", "--from", "2026-01-01T00:00:00Z", "--to", "2026-02-01T00:00:00Z"}, 11)
          .output,
      "more than 1000 runs"));
  CHECK(has(ctl(server, {"schedule", "delete", "s"}).output, "its tasks and plans are kept"));
  ctl(server, {"schedule", "delete", "s"}, 12);
  // The schedule also fires by itself if a minute ends during the test.
  const json tasks = ask(server, {"task", "list"})["tasks"];
  const auto is_backfilled = [](const json& task) { return has(task.at("spec").at("made_for").dump(), "2026-01-"); };
  CHECK(std::count_if(tasks.begin(), tasks.end(), is_backfilled) == 5);
}

TEST_CASE("schedule next tells times without a node") {
  const auto ask_alone = [](words arguments) {
    arguments.insert(arguments.begin(), {program("hivectl"), "--endpoint", "127.0.0.1:1", "schedule", "next"});
    return run(arguments);
  };
  const auto told = ask_alone({"--cron", "30 2 * * *", "--time-zone", "Europe/Berlin", "--count", "400"});
  CHECK(told.status == 0);
  CHECK(std::count(told.output.begin(), told.output.end(), '\n') == 402);  // two notes of the changes of clocks
  CHECK(has(told.output, "T02:30:00+01:00"));
  CHECK(has(told.output, "does not exist"));
  const node server;  // so that its options stand behind its name
  ctl(server, {"schedule", "next", "--every", "10m", "--offset", "2m", "--until", "2037-01-01T00:00:00Z"});
  ctl(server, {"schedule", "next", "--cron", "@daily", "--time-zone", "Asia/Kathmandu", "--count", "1"});
  ctl(server, {"schedule", "next", "nobody"}, 12);
}

TEST_CASE("what is wrong with a schedule is told by its option") {
  const node server;
  const auto told = [&](words arguments, int status = 11) {
    arguments.insert(arguments.begin(), {"schedule", "create", "s"});
    return ctl(server, arguments, status).output;
  };
  CHECK(has(told({"--cron", "61 * * * *", "--type", "t"}), "0 to 59"));
  CHECK(has(told({"--cron", "61 * * * *", "--type", "t"}), "--cron"));
  CHECK(has(told({"--cron", "@daily", "--time-zone", "Europe/Berln", "--type", "t"}), "did you mean 'Europe/Berlin'"));
  CHECK(has(told({"--every", "1ms", "--type", "t"}), "--every"));
  CHECK(has(told({"--every", "5", "--type", "t"}), "--every"));
  CHECK(has(told({"--every", "1m", "--cron", "@daily", "--type", "t"}), "either --cron or --every"));
  CHECK(has(told({"--every", "1m", "--offset", "1h", "--type", "t"}), "--offset"));
  CHECK(has(told({"--every", "1m"}), "a command after --"));
  CHECK(has(told({"--type", "t"}), "--cron"));
  CHECK(has(told({"--every", "1m", "--type", "t", "--param", "a=1"}), "--plan"));
  CHECK(has(told({"--every", "1m", "--until", "2020-01-01T00:00:00Z", "--type", "t"}), "--until"));
  told({"--every", "1m", "--overlap", "sometimes", "--type", "t"}, 2);
  told({"--every", "1m", "--catch-up", "some", "--type", "t"}, 2);
  told({"--every", "1m", "--catch-up-max", "1001", "--type", "t"}, 2);
}

TEST_CASE("malformed requests about schedules get a problem with its code and field") {
  const node server;
  http_connection connection(server.http_port());
  const std::string task = R"("task": {"type": "t"})";
  REQUIRE(connection.ask("POST", "/api/v1/schedules", R"({"spec": {"name": "known", "every_ms": 60000, )" + task + "}}")
              .status == 201);
  struct bad_request {
    std::string method;
    std::string path;
    std::string body;
    int status;
    std::string field;
  };
  std::vector<bad_request> rows{
      {"POST", "/schedules", "{", 400, ""},
      {"POST", "/schedules", "[]", 400, ""},
      {"POST", "/schedules", "{}", 400, "spec.name"},
      {"POST", "/schedules", R"({"spec": 5})", 400, "spec"},
      {"POST", "/schedules", R"({"spec": {"nome": "s"}})", 400, "spec.nome"},
      {"POST", "/schedules", R"({"name": "s"})", 400, "name"},
      {"POST", "/schedules?is_new=perhaps", "{}", 400, "is_new"},
      {"GET", "/schedules/nobody", "", 404, "name"},
      {"GET", "/schedules/known?next_count=1001", "", 400, "next_count"},
      {"GET", "/schedules/known?next_count=x", "", 400, "next_count"},
      {"GET", "/schedules?limit=1001", "", 400, "limit"},
      {"GET", "/schedules?limit=-1", "", 400, "limit"},
      {"GET", "/schedules?colour=red", "", 400, "colour"},
      {"DELETE", "/schedules/nobody", "", 404, "name"},
      {"POST", "/schedules/nobody/pause", "{}", 404, "name"},
      {"POST", "/schedules/known/pause", R"({"message": 5})", 400, "message"},
      {"POST", "/schedules/nobody/resume", "{}", 404, "name"},
      {"POST", "/schedules/nobody/trigger", "{}", 404, "name"},
      {"POST", "/schedules/known/trigger", R"({"from_at": "2026-01-01T00:00:00Z"})", 400, "from_at"},
      {"POST", "/schedules/known/trigger", R"({"from_at": "then"})", 400, "from_at"},
      {"POST", "/schedules/known/trigger", R"({"from_at": "2026-01-02T00:00:00Z", "to_at": "2026-01-01T00:00:00Z"})",
       400, "from_at"},
      {"POST", "/schedules/known/trigger", R"({"from_at": "2026-01-02T00:00:00Z", "to_at": "2099-01-01T00:00:00Z"})",
       400, "to_at"},
  };
  const auto add = [&](const std::string& part, const std::string& field) {
    rows.push_back({"POST", "/schedules", "{\"spec\": {" + part + "}}", 400, "spec." + field});
  };
  const std::string named = R"("name": "s", )";
  const std::string often = named + task + R"(, "every_ms": 60000, )";
  const std::string daily = named + task + R"(, "cron": ["@daily"], )";
  add(R"("name": "", "every_ms": 60000, )" + task, "name");
  add(R"("name": 5)", "name");
  add("\"name\": \"" + std::string(129, 'x') + "\", \"every_ms\": 60000, " + task, "name");
  add(R"("name": "a/b", "every_ms": 60000, )" + task, "name");
  add(R"("name": "a\nb", "every_ms": 60000, )" + task, "name");
  add(named + task, "cron");
  add(named + task + R"(, "cron": "@daily")", "cron");
  add(named + task + R"(, "cron": [5])", "cron[0]");
  add(named + task + R"(, "cron": ["@daily", "* * * *"])", "cron[1]");
  add(named + task + R"(, "cron": ["60 * * * *"])", "cron[0]");
  add(named + task + R"(, "cron": ["0 0 30 2 *"])", "cron[0]");
  add(named + task + R"(, "cron": [""])", "cron[0]");
  add(daily + R"("time_zone": "Mars/Olympus")", "time_zone");
  add(daily + R"("time_zone": "../../etc/passwd")", "time_zone");
  add(daily + R"("time_zone": 1)", "time_zone");
  add(daily + R"("every_ms": 60000)", "every_ms");
  add(daily + R"("offset_ms": 5)", "offset_ms");
  add(named + task + R"(, "every_ms": 999)", "every_ms");
  add(named + task + R"(, "every_ms": -1)", "every_ms");
  add(named + task + R"(, "every_ms": "1m")", "every_ms");
  add(named + task + R"(, "every_ms": 1e99)", "every_ms");
  add(often + R"("offset_ms": 60000)", "offset_ms");
  add(often + R"("time_zone": "Europe/Berlin")", "time_zone");
  add(often + R"("overlap": "never")", "overlap");
  add(often + R"("catch_up": "some")", "catch_up");
  add(often + R"("catch_up_max": 1001)", "catch_up_max");
  add(often + R"("catch_up_max": -1)", "catch_up_max");
  add(often + R"("catch_up_window_ms": -1)", "catch_up_window_ms");
  add(often + R"("jitter_ms": -1)", "jitter_ms");
  add(often + R"("jitter_ms": 999999999999999)", "jitter_ms");
  add(often + R"("max_firings": -1)", "max_firings");
  add(often + R"("end_at": "2020-01-01T00:00:00Z")", "end_at");
  add(often + R"("end_at": "soon")", "end_at");
  add(often + R"("plan": {"name": "p"})", "task");
  add(named + R"("every_ms": 60000)", "task");
  add(named + R"("every_ms": 60000, "task": {})", "task.type");
  add(named + R"("every_ms": 60000, "task": {"type": "t", "idempotency_key": "k"})", "task.idempotency_key");
  add(named + R"("every_ms": 60000, "task": {"type": "t", "made_for": {"schedule": "s"}})", "task.made_for");
  add(named + R"("every_ms": 60000, "task": {"type": "t", "title": "${{ steps.a }}"})", "task.title");
  add(named + R"("every_ms": 60000, "task": {"type": "t", "payload": {"a": "${{ schedule.x }}"}})", "task.payload");
  add(named + R"("every_ms": 60000, "task": {"type": "t", "retry": {"max_attempts": 1001}})",
      "task.retry.max_attempts");
  add(named + R"("every_ms": 60000, "plan": {})", "plan.steps");
  add(named + R"("every_ms": 60000, "plan": {"steps": [{"name": "a", "needs": ["b"]}]})", "plan.steps[0].needs[0]");
  CHECK(rows.size() >= 60);
  for (const auto& row : rows) {
    const auto answer = connection.ask(row.method, "/api/v1" + row.path, row.body);
    INFO(row.method << " " << row.path << " " << row.body << "\n" << answer.head << answer.body);
    CHECK(answer.status == row.status);
    const auto problem = json::parse(answer.body, nullptr, false);
    REQUIRE(problem.is_object());
    CHECK(problem.value("field", "") == row.field);
    CHECK_FALSE(problem.value("detail", "").empty());
  }
  CHECK(connection.get("/api/v1/schedules").status == 200);
  CHECK(json::parse(connection.get("/api/v1/schedules").body)["schedules"].size() == 1);
}

TEST_CASE("schedule explain says when it fires next, or why it does not") {
  const node server;
  const auto explained = [&server](const std::string& name) {
    return ctl(server, {"schedule", "explain", name}).output;
  };
  ctl(server, {"schedule", "create", "nightly", "--cron", "30 2 * * *", "--type", "t"});
  CHECK(has(explained("nightly"), "nightly: Fires next at "));
  ctl(server, {"schedule", "pause", "nightly", "--message", "too loud"});
  const json paused = ask(server, {"schedule", "explain", "nightly"});
  CHECK(has(paused["summary"], "Paused"));
  CHECK(has(explained("nightly"), "nightly: " + paused["summary"].get<std::string>()));
  CHECK(has(explained("nightly"), "too loud."));
  CHECK(has(explained("nightly"), "hivectl schedule resume nightly"));
  ctl(server, {"schedule", "create", "once", "--every", "1s", "--max-firings", "1", "--type", "t"});
  CHECK(eventually([&] { return has(explained("once"), "it reached its maximum number of runs"); }));
  ctl(server, {"schedule", "create", "busy", "--every", "1s", "--type", "t"});  // no worker takes it
  CHECK(eventually([&] { return has(explained("busy"), "a run that comes due meanwhile will be skipped"); }));
  CHECK(eventually([&] { return has(explained("busy"), "Last skipped: "); }));
  ctl(server, {"schedule", "create", "patient", "--every", "1s", "--overlap", "queue_one", "--type", "t"});
  CHECK(eventually([&] { return has(explained("patient"), "is waiting for the end of task-"); }));
  ctl(server, {"schedule", "explain", "unknown"}, 12);
}

TEST_CASE("a schedule takes its times and its plan from a CronWorkflow") {
  const node server;
  const auto file = file_of(server, "cron.yaml", R"(
kind: CronWorkflow
spec:
  schedules: ['0 1/6 * * *']
  timezone: Asia/Tokyo
  workflowSpec:
    entrypoint: a
    templates: [{name: a, container: {command: [a]}, outputs: {artifacts: [{name: b, path: /b}]}}]
)");
  const auto spec = [&] { return ask(server, {"schedule", "show", "s"}).at("schedule").at("spec"); };
  const int refused = exit_status(errc::invalid_argument);
  CHECK(has(ctl(server, {"schedule", "create", "s", "--from", "argo", "--plan", file}, refused).output, "artifacts"));
  ctl(server, {"schedule", "create", "s", "--from", "argo", "--partial", "--plan", file});
  CHECK(spec().at("cron") == json::array({"0 1/6 * * *"}));
  CHECK(spec().at("time_zone") == "Asia/Tokyo");
  ctl(server, {"schedule", "update", "s", "--from", "argo", "--plan", file}, refused);
  ctl(server, {"schedule", "update", "s", "--from", "argo", "--partial", "--plan", file});
  CHECK(spec().at("plan").at("steps").at(0).at("task").at("payload").at("argv") == json::array({"a"}));
}

TEST_CASE("a schedule scales the run times of a recorded workflow") {
  const node server;
  const auto file = file_of(server, "recorded.json", R"({"name": "w", "schemaVersion": "1.5", "workflow": {
      "specification": {"tasks": [{"id": "a", "name": "a", "parents": [], "children": []}]},
      "execution": {"tasks": [{"id": "a", "runtimeInSeconds": 1000}]}}})");
  const auto payload = [&] {
    const auto spec = ask(server, {"schedule", "show", "s"}).at("schedule").at("spec");
    return spec.at("plan").at("steps").at(0).at("task").at("payload").dump();
  };
  ctl(server, {"schedule", "create", "s", "--every", "1d", "--from", "wfformat", "--time-scale", "3", "--plan", file});
  CHECK_THAT(payload(), Catch::Contains("3000"));
  ctl(server, {"schedule", "update", "s", "--from", "wfformat", "--time-scale", "7", "--plan", file});
  CHECK_THAT(payload(), Catch::Contains("7000"));
}
