// hivectl against a live node: every command that asks or changes something, its JSON parsed.
#include <catch2/catch.hpp>
#include <fstream>
#include <nlohmann/json.hpp>
#include <sstream>

#include "tests/integration/support/node_fixture.hpp"

using namespace hive;
using namespace hive::test;
using namespace std::chrono_literals;
using nlohmann::json;

namespace {

constexpr int status_not_completed = 3;

/// Runs hivectl with -o json; fails the test unless it ends with `status` and prints one JSON value.
json ask_expecting(const node& server, std::vector<std::string> arguments, int status = 0) {
  arguments.insert(arguments.begin(), {"-o", "json"});
  const auto done = server.ctl(arguments);
  INFO(arguments[2] << " " << arguments[3 % arguments.size()] << ": " << done.output);
  REQUIRE(done.status == status);
  auto parsed = json::parse(done.output, nullptr, false);
  REQUIRE_FALSE(parsed.is_discarded());
  return parsed;
}

std::string created(const node& server, std::vector<std::string> arguments) {
  arguments.insert(arguments.begin(), {"task", "create"});
  return ask_expecting(server, std::move(arguments)).at("task_id").get<std::string>();
}

std::string task_state(const node& server, const std::string& id) {
  return ask_expecting(server, {"task", "get", id}).at("status").at("state").get<std::string>();
}

std::string plan_file(const node& server, const std::string& text) {
  const auto path = server.folder() / "plan.yaml";
  std::ofstream{path} << text;
  return path.string();
}

std::string plan_state(const node& server, const std::string& id) {
  // The parts of the plan stand in the answer or one level below it.
  const auto answer = ask_expecting(server, {"plan", "status", id});
  const auto& plan = answer.contains("plan") ? answer.at("plan") : answer;
  return plan.at("status").at("state").get<std::string>();
}

}  // namespace

TEST_CASE("hivectl creates a process task, waits for it and shows its result and its log") {
  const node server;
  const auto worker = server.start_process_worker("runner", 2);
  const auto id =
      created(server, {"--title", "greeting", "--label", "team=web", "--", "sh", "-c", "echo hello; echo careful >&2"});
  const auto waited = server.ctl({"task", "wait", id, "--for", "30s"});
  INFO(waited.output);
  REQUIRE(waited.status == 0);
  const auto task = ask_expecting(server, {"task", "get", id});
  CHECK(task.at("id") == id);
  CHECK(task.at("spec").at("title") == "greeting");
  CHECK(task.at("spec").at("labels").at("team") == "web");
  CHECK(task.at("status").at("state") == "completed");
  CHECK(task.at("status").at("attempt") == 1);

  const auto list = ask_expecting(server, {"task", "list", "--state", "completed", "--label", "team=web"});
  REQUIRE(list.at("tasks").size() == 1);
  CHECK(list.at("tasks")[0].at("id") == id);
  CHECK(ask_expecting(server, {"task", "list", "--state", "failed"}).value("tasks", json::array()).empty());

  CHECK(server.ctl({"task", "result", id, "--stdout"}).output == "hello\n");
  CHECK(json::parse(server.ctl({"task", "result", id}).output).is_object());
  CHECK(server.ctl({"task", "logs", id, "--only-stdout"}).output == "hello\n");
  CHECK(server.ctl({"task", "logs", "-f", "--only-stderr", id}).output == "careful\n");

  const auto failing = created(server, {"--max-attempts", "1", "--", "sh", "-c", "exit 7"});
  CHECK(server.ctl({"task", "wait", failing, "--for", "30s"}).status == status_not_completed);
  CHECK(task_state(server, failing) == "failed");
  CHECK(ask_expecting(server, {"task", "retry", failing}).at("state") == "queued");
}

TEST_CASE("hivectl explains a task that waits, cancels it and purges it") {
  const node server;
  const auto id = created(server, {"--type", "render", "--require", "gpu", "--payload", R"({"frame": 7})"});
  const auto why = ask_expecting(server, {"task", "explain", id});
  CHECK(why.at("state") == "queued");
  CHECK(why.at("summary") == "No worker is registered.");
  CHECK(server.ctl({"task", "explain", id}).output.find("No worker is registered.") != std::string::npos);
  CHECK(ask_expecting(server, {"task", "get", id}).at("spec").at("payload").at("frame") == 7);
  CHECK(ask_expecting(server, {"task", "cancel", id, "--message", "not needed"}).at("state") == "canceled");
  const auto canceled = ask_expecting(server, {"task", "get", id});
  CHECK(canceled.at("status").at("reason_text") == "not needed");
  CHECK(server.ctl({"task", "wait", id}).status == status_not_completed);
  CHECK(server.ctl({"task", "purge", id}).status == 0);
  CHECK(server.ctl({"task", "get", id}).status == exit_status(errc::not_found));
}

TEST_CASE("hivectl submits a plan and follows it to its end without a terminal") {
  const node server;
  const auto worker = server.start_process_worker("runner", 2);
  const auto file = plan_file(server, R"(
name: two_steps
steps:
  - name: first
    argv: [echo, one]
  - name: second
    needs: [first]
    argv: [echo, two]
)");
  const auto watched = server.ctl({"plan", "submit", "--watch", file});
  INFO(watched.output);
  REQUIRE(watched.status == 0);
  CHECK(watched.output.find("completed") != std::string::npos);
  CHECK(watched.output.find("\x1b[") == std::string::npos);  // nothing for a terminal

  const auto id = ask_expecting(server, {"plan", "list"}).at("plans").at(0).at("id").get<std::string>();
  CHECK(plan_state(server, id) == "completed");
  const auto steps = ask_expecting(server, {"plan", "status", "--steps", id}).dump();
  CHECK(steps.find("\"first\"") != std::string::npos);
  CHECK(steps.find("\"second\"") != std::string::npos);
  const auto dot = server.ctl({"plan", "graph", id});
  CHECK(dot.status == 0);
  CHECK(dot.output.find("digraph") != std::string::npos);
  CHECK(dot.output.find("first") != std::string::npos);
  const auto mermaid = server.ctl({"plan", "graph", id, "-o", "mermaid"});
  CHECK(mermaid.output.find("-->") != std::string::npos);
}

TEST_CASE("who follows a plan without a terminal reads once who is asked, and what to answer") {
  const node server;
  const auto file = plan_file(server, R"(
steps:
  - {name: design, wait: {approval: {prompt: "Is it\nbeautiful?"}}}
  - {name: ship, needs: design, wait: {approval: true}}
)");
  for (const char* option : {"--watch", "--wait"}) {
    process followed{{program("hivectl"), "plan", "submit", option, file},
                     server.folder() / (std::string{"followed"} + option),
                     server.environment()};
    for (const std::string step : {"design", "ship"}) {
      const std::string begin = step + " is waiting for approval: hivectl ";
      const auto find = [&] { return followed.output().find(begin); };
      REQUIRE(eventually([&] { return find() != std::string::npos && followed.output().back() == '\n'; }, 20s));
      std::istringstream rest{followed.output().substr(find() + begin.size())};
      std::vector<std::string> command(4);
      for (std::string& word : command) rest >> word;
      std::string prompt;
      std::getline(rest, prompt);
      CHECK(prompt == (step == "design" ? "  (Is it beautiful?)" : ""));
      const std::string status = server.ctl({"plan", "status", command[2]}).output;
      CHECK(status.find(begin + "plan approve " + command[2] + " " + command[3] + prompt + "\n") != std::string::npos);
      CHECK(server.ctl(command).status == 0);
    }
    CHECK(followed.wait(20s) == 0);
    const std::string output = followed.output();
    INFO(output);
    std::size_t told = 0;
    for (auto at = output.find("is waiting for"); at != std::string::npos; at = output.find("is waiting for", at + 1))
      ++told;
    CHECK(told == 2);
    const std::string plan = ask_expecting(server, {"plan", "list"}).at("plans").at(0).at("id");
    CHECK(server.ctl({"plan", "status", plan}).output.find("is waiting for") == std::string::npos);
  }
}

TEST_CASE("a step that waits for another attempt when its plan fails has failed, with its own error") {
  const node server;
  const auto worker = server.start_process_worker("runner", 2);
  const auto mark = (server.folder() / "mark").string();
  const auto plan = ask_expecting(server, {"plan", "submit",
                                           plan_file(server,
                                                     "steps:\n"
                                                     "- name: flaky\n"
                                                     "  run: echo broken >&2; exit 7\n"
                                                     "  retry: {max_attempts: 5, backoff: 10m, backoff_max: 10m}\n"
                                                     "- name: last\n"
                                                     "  run: until [ -e " +
                                                         mark +
                                                         " ]; do sleep 0.05; done; exit 1\n"
                                                         "  retry: {max_attempts: 1}\n"
                                                         "- {name: never, run: 'true', needs: [flaky]}\n")})
                        .at("plan_id")
                        .get<std::string>();
  const auto steps_now = [&] { return ask_expecting(server, {"plan", "status", "--steps", plan}).at("steps"); };
  REQUIRE(eventually([&] { return steps_now()[0].at("state") == "scheduled"; }));
  std::ofstream{mark};
  REQUIRE(eventually([&] { return plan_state(server, plan) == "failed"; }));
  const auto steps = steps_now();
  REQUIRE(steps.size() == 3);
  CHECK(steps[0].at("state") == "failed");
  CHECK(steps[0].at("reason") == "handler_error");
  CHECK_THAT(steps[0].at("reason_text").get<std::string>(), Catch::Contains("broken"));
  CHECK(steps[1].at("state") == "failed");
  CHECK(steps[2].at("state") == "skipped");
}

TEST_CASE("the steps of a plan whose deadline passes say so") {
  const node server;
  const auto worker = server.start_process_worker("runner", 1);
  const auto plan = ask_expecting(server, {"plan", "submit",
                                           plan_file(server,
                                                     "deadline: 500ms\nsteps:\n- {name: held, run: exec sleep 600}\n"
                                                     "- {name: waits, run: 'true', needs: [held]}\n")})
                        .at("plan_id")
                        .get<std::string>();
  REQUIRE(eventually([&] { return plan_state(server, plan) == "failed"; }));
  const auto steps = ask_expecting(server, {"plan", "status", "--steps", plan}).at("steps");
  REQUIRE(steps.size() == 2);
  for (const auto& step : steps) {
    CHECK(step.at("state") == "canceled");
    CHECK(step.at("reason") == "plan_deadline");
  }
}

TEST_CASE("hivectl marks what it leaves out of a long critical path, and keeps columns straight beside wide letters") {
  const node server;
  const auto worker = server.start_worker("quick", 4);
  std::string text = "name: long\nsteps:\n";
  for (int i = 0; i < 30; ++i) {
    text += "- {name: s" + std::to_string(i) + ", type: noop";
    if (i > 0) text += ", needs: s" + std::to_string(i - 1);
    text += "}\n";
  }
  const auto plan = server.ctl({"plan", "submit", "--wait", plan_file(server, text)});
  INFO(plan.output);
  CHECK(plan.status == 0);
  CHECK_THAT(plan.output,
             Catch::Contains("s0 -> s1 -> s2 -> ... 18 steps ... -> s21 -> s22") && Catch::Contains("s28 -> s29\n"));

  const std::string wide = "\xE6\xBC\xA2\xE5\xAD\x97";
  created(server, {"--type", "nobody", "--title", wide + "|"});
  created(server, {"--type", "nobody", "--title", "abcd|"});
  const auto list = server.ctl({"task", "list", "--type", "nobody"});
  INFO(list.output);
  // Both titles take five columns, so that what follows stands at the same place.
  const auto rest_of = [&](const std::string& title) {
    const auto at = list.output.find(title);
    REQUIRE(at != std::string::npos);
    const auto line = list.output.substr(at + title.size());
    return line.substr(0, line.find('\n'));
  };
  CHECK(rest_of(wide + "|").find_first_not_of(' ') == rest_of("abcd|").find_first_not_of(' '));
}

TEST_CASE("hivectl pauses, resumes, cancels and retries a plan") {
  const node server;
  const auto file = plan_file(server, "name: waits\nsteps:\n  - name: only\n    argv: [echo, one]\n");
  const auto id = ask_expecting(server, {"plan", "submit", file}).at("plan_id").get<std::string>();
  const auto change = [&](const std::string& action) {
    return ask_expecting(server, {"plan", action, id}).at("status").at("state").get<std::string>();
  };
  CHECK(change("pause") == "paused");
  CHECK(plan_state(server, id) == "paused");
  CHECK(change("resume") == "running");
  CHECK(change("cancel") == "canceled");
  CHECK(server.ctl({"plan", "pause", id}).status == exit_status(errc::failed_precondition));
  CHECK(change("retry") == "running");
  const auto worker = server.start_process_worker("runner", 1);
  CHECK(server.ctl({"plan", "status", "--watch", id}).status == 0);
  CHECK(plan_state(server, id) == "completed");
}

TEST_CASE("hivectl lists workers and drains them") {
  const node server;
  const auto worker = server.start_worker("w1", 3);
  const auto named = [](const json& answer) {
    const auto& list = answer.is_array() ? answer : answer.at("workers");
    for (const auto& entry : list) {
      if (entry.at("spec").at("name") == "w1") return entry;
    }
    return json{};
  };
  REQUIRE(eventually([&] { return server.ctl({"worker", "get", "w1"}).status == 0; }));
  const auto listed = named(ask_expecting(server, {"worker", "list"}));
  REQUIRE(listed.is_object());
  CHECK(listed.at("state") == "active");
  CHECK(listed.at("spec").at("slots") == 3);
  CHECK(ask_expecting(server, {"worker", "drain", "w1"}).at("state") == "draining");
  CHECK(ask_expecting(server, {"worker", "get", "w1"}).at("state") == "draining");
  const auto id = created(server, {"--type", "noop"});
  CHECK(ask_expecting(server, {"task", "explain", id}).at("summary").get<std::string>().find("draining") !=
        std::string::npos);
  CHECK(ask_expecting(server, {"worker", "drain", "--undo", "w1"}).at("state") == "active");
  CHECK(server.ctl({"task", "wait", id, "--for", "30s"}).status == 0);
}

TEST_CASE("hivectl publishes an event and tails the log up to a limit") {
  const node server;
  const auto id = created(server, {"--type", "noop"});
  const auto published = ask_expecting(server, {"events", "publish", "mail.sent", "--task", id, "--message", "sent"});
  CHECK(published.at("seq").get<std::uint64_t>() > 0);
  const auto tailed = server.ctl({"-o", "json", "events", "tail", "--from-start", "--limit", "3", "--task", id});
  INFO(tailed.output);
  REQUIRE(tailed.status == 0);
  CHECK(tailed.output.find("task.created") != std::string::npos);
  CHECK(tailed.output.find("mail.sent") != std::string::npos);
  const auto ended = server.ctl({"events", "tail", "--from-start", "--no-follow", "--name", "mail.*"});
  CHECK(ended.status == 0);
  CHECK(ended.output.find("mail.sent") != std::string::npos);
  CHECK(ended.output.find("task.created") == std::string::npos);
}

TEST_CASE("hivectl shows the node's status and proves its tables") {
  const node server;
  for (int i = 0; i < 3; ++i) created(server, {"--type", "noop"});
  const auto status = ask_expecting(server, {"status"});
  CHECK(status.at("role") == "standalone");
  CHECK(status.dump().find("\"queued\":3") != std::string::npos);
  CHECK(server.ctl({"status"}).output.find("noop") != std::string::npos);
  const auto checked = ask_expecting(server, {"debug", "check"});
  CHECK(checked.at("tasks") == 3);
  CHECK(checked.value("violations", json::array()).empty());
}
