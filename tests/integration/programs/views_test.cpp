// hivectl top and hivectl report, with real processes. What the pages show in a browser stands in dashboard/tests/.
#include <catch2/catch.hpp>
#include <fstream>
#include <iterator>
#include <nlohmann/json.hpp>

#include "tests/http_connection.hpp"
#include "tests/integration/support/ask_hivectl.hpp"
#include "tests/integration/support/terminal.hpp"

using namespace hive;
using namespace hive::test;
using Catch::Contains;
using nlohmann::json;

namespace {

/// A plan of which one step fails, having written something that a page must not take for its own.
std::string failed_plan(const node& server) {
  const auto file = server.folder() / "plan.yaml";
  std::ofstream{file}
      << "name: </script><b>nightly\n"
         "steps:\n"
         "  - {name: fetch, argv: ['true']}\n"
         "  - {name: sum, needs: fetch, retry: {max_attempts: 1},\n"
         "     argv: [sh, -c, 'echo \"</script><script>alert(1)\"; echo no such column >&2; exit 3']}\n";
  const auto id = ask(server, {"plan", "submit", file.string()}).at("plan_id").get<std::string>();
  REQUIRE(becomes(server, id, "failed"));
  return id;
}

/// What the page has as its data.
json data_of(const std::string& page) {
  const std::string begin = "id=\"data\">";
  const auto from = page.find(begin);
  REQUIRE(from != std::string::npos);
  const auto to = page.find("</script>", from);
  return json::parse(page.substr(from + begin.size(), to - from - begin.size()));
}

}  // namespace

TEST_CASE("top tells of rates, waits, workers, plans and failures, once where there is no terminal") {
  const node server;
  const auto worker = server.start_process_worker("anna", 2);
  const auto plan = failed_plan(server);
  created(server, {"--title", "long"}, "sleep 60");
  REQUIRE(eventually([&] {
    const auto told = server.ctl({"top"}).output;
    // Rates are of the last 5 s that are over.
    return told.find("tasks/s") != std::string::npos && told.find("1 of 2") != std::string::npos;
  }));
  const auto told = server.ctl({"top", "--once"});
  CHECK(told.status == 0);
  CHECK_THAT(told.output, Contains("standalone") && Contains("anna") && Contains("exit code 3: no such column"));
  CHECK(told.output.find('\x1b') == std::string::npos);
  const json all = ask(server, {"top"});
  CHECK(all.at("status").at("activity").size() > 1);
  CHECK(all.at("workers").at(0).at("slots_used") == 1);
  CHECK(all.at("error_groups").at(0).at("count") == 1);
}

TEST_CASE("top draws a whole screen on a terminal, goes on, and leaves it as it was") {
  const node server;
  const std::string key = GENERATE("q", "\x03");  // the second is Ctrl-C
  const auto shown = on_terminal(server, {"top", "--interval", "100ms"}, "q to quit", key);
  CHECK_THAT(shown, Contains("\x1b[?1049h") && Contains("standalone") && Contains("\x1b[?1049l"));
  CHECK(shown.rfind("\x1b[?1049l") > shown.rfind("standalone"));
}

TEST_CASE("a report is one page with the plan, its failures and what they wrote") {
  const node server;
  const auto worker = server.start_process_worker("anna", 2);
  const auto plan = failed_plan(server);
  const auto file = (server.folder() / "report.html").string();
  const auto written = server.ctl({"report", plan, "--output", file});
  CHECK(written.status == 0);
  CHECK_THAT(written.output, Contains(file));
  std::ifstream stream(file);
  const std::string page{std::istreambuf_iterator<char>{stream}, {}};
  const json data = data_of(page);
  CHECK(data.at("plan").at("spec").at("name") == "</script><b>nightly");
  CHECK(data.at("pages").at(0).at("names") == json{"fetch", "sum"});
  CHECK(data.at("pages").at(0).at("states") == "67");
  const json& failure = data.at("failures").at(0);
  CHECK(failure.at("name") == "sum");
  CHECK_THAT(failure.at("log").get<std::string>(), Contains("alert(1)") && Contains("no such column"));
  CHECK(data.at("workers").size() == 1);
  // It asks nobody for anything.
  CHECK(page.find("src=\"http") == std::string::npos);
  CHECK(page.find("default-src 'none'") != std::string::npos);
  CHECK(data_of(server.ctl({"report", plan}).output).at("plan").at("id") == plan);
  // Among the errors it is told once: by its step.
  const json errors = ask(server, {"top"}).at("error_groups");
  REQUIRE(errors.size() == 1);
  CHECK(errors.at(0).at("type") == "process");
}

TEST_CASE("a report that cannot be written, or is of no plan, says so") {
  const node server;
  const auto task = created(server, {}, "true");
  CHECK(server.ctl({"report", task}).status == exit_status(errc::not_found));
  const auto worker = server.start_process_worker("anna", 2);
  const auto folder = server.ctl({"report", failed_plan(server), "-o", server.folder().string()});
  CHECK(folder.status != 0);
  CHECK_THAT(folder.output, Contains("cannot write"));
  const auto format = server.ctl({"report", "task-0000000000001", "-o", "json"});
  CHECK(format.status == 2);
  CHECK_THAT(format.output, Contains("hivectl -o json report task-0000000000001"));
}

TEST_CASE("a dry run says of a failed plan's step what the retry would say") {
  const node server;
  const auto worker = server.start_process_worker("anna", 2);
  failed_plan(server);
  std::vector<std::string> retry{"task", "retry", "--type", "process", "-o", "json", "--dry-run"};
  const auto tried = server.ctl(retry).output;
  retry.pop_back();
  const auto done = server.ctl(retry).output;
  for (const std::string& told : {tried, done}) CHECK_THAT(told, Contains("its plan is failed: retry the plan"));
}

TEST_CASE("the page is for everybody, what it shows is not") {
  const node server;
  http_connection connection(server.http_port());
  const auto page = connection.get("/");
  CHECK(page.status == 200);
  CHECK_THAT(page.head, Contains("Content-Security-Policy: default-src 'none'") && Contains("no-cache"));
  const auto at = page.body.find("/assets/");
  REQUIRE(at != std::string::npos);
  const auto script = http_connection(server.http_port()).get(page.body.substr(at, page.body.find('"', at) - at));
  CHECK(script.status == 200);
  CHECK_THAT(script.head, Contains("immutable") && Contains("text/javascript"));
  // Each view is an address of its own; what is none is no page.
  CHECK(http_connection(server.http_port()).get("/plans/task-1?tab=steps").body == page.body);
  CHECK(http_connection(server.http_port()).get("/nonsense").status == 404);
  CHECK(http_connection(server.http_port()).get("/metrics").status == 200);
  const std::string wrong = "Authorization: Bearer hive_wrong\r\n";
  CHECK(http_connection(server.http_port()).ask("GET", "/tasks", {}, wrong).status == 200);
  CHECK(http_connection(server.http_port()).ask("GET", "/api/v1/tasks", {}, wrong).status == 401);
  const json who = json::parse(http_connection(server.http_port()).get("/api/v1/whoami").body);
  CHECK_THAT(who.at("name").get<std::string>(), Contains("user "));
  CHECK(who.at("operations").size() > 40);
}

TEST_CASE("an event stream tells of the node's status, if it is asked to") {
  const node server;
  http_connection connection(server.http_port());
  REQUIRE(
      connection.send("GET /api/v1/events?with_status=true&name=worker.lost HTTP/1.1\r\nHost: localhost\r\n"
                      "Accept: text/event-stream\r\n\r\n"));
  REQUIRE(connection.receive_head().status == 200);
  std::string text;
  for (int told = 0; told < 2; ++told) {
    do text = connection.receive_chunk();
    while (!text.empty() && !text.starts_with("event: status"));
    const json data = json::parse(text.substr(text.find("data: ") + 6));
    CHECK(data.at("status").at("role") == "standalone");
    CHECK(data.at("cluster").at("role") == "standalone");
  }
  const auto refused = http_connection(server.http_port())
                           .ask("GET", "/api/v1/events?with_status=maybe", {}, "Accept: text/event-stream\r\n");
  CHECK(refused.status == 400);
  CHECK_THAT(refused.body, Contains("with_status"));
}
