// Every scenario of hive-bench once, with tiny counts and real processes.
#include <signal.h>

#include <catch2/catch.hpp>
#include <cmath>
#include <fstream>
#include <map>
#include <nlohmann/json.hpp>
#include <set>
#include <sstream>

#include "base/file_io.hpp"
#include "tests/integration/support/node_fixture.hpp"

using namespace hive::test;

namespace {

struct tiny_run {
  std::vector<std::string> arguments;
  std::vector<std::string> figures;  // must be there, and more than 0
};

const std::map<std::string, tiny_run>& tiny_runs() {
  static const std::map<std::string, tiny_run> all{
      {"lifecycle",
       {{"--count", "200", "--warm-up", "20", "--clients", "2", "--workers", "2", "--slots", "2"},
        {"lifecycle_tasks_per_second", "lifecycle_create_tasks_per_second", "lifecycle_duration_seconds"}}},
      {"create",
       {{"--count", "500", "--batch", "100", "--payload-bytes", "10", "--no-coalescing"},
        {"create_batched_tasks_per_second", "create_single_tasks_per_second", "create_single_latency_p99_us",
         "create_and_get_latency_p50_us"}}},
      {"dispatch-latency",
       {{"--rate", "200", "--duration", "0.5", "--warm-up", "10"},
        {"dispatch_latency_p50_us", "dispatch_latency_p99_us", "dispatch_latency_samples_count",
         "dispatch_send_delay_p50_us", "dispatch_server_cpu_us_per_task", "dispatch_worker_cpu_us_per_task"}}},
      {"cpp-interfaces",
       {{"--count", "40", "--warm-up", "4", "--clients", "4", "--in-flight", "10"},
        {"typed_throughput_ratio", "typed_latency_ratio", "actor_throughput_ratio", "actor_latency_ratio",
         "actor_async_throughput_ratio"}}},
      {"steady",
       {{"--duration", "1"},
        {"steady_top_tasks_per_second", "steady_minute_01_dispatch_p99_us", "steady_memory_growth_ratio",
         "steady_disk_growth_ratio", "steady_backup_bytes", "steady_dashboard_refresh_p50_us",
         "steady_server_cpu_us_per_task"}}},
      {"array",
       {{"--count", "500"}, {"array_items_per_second", "array_first_item_ms", "array_waiting_memory_bytes_per_item"}}},
      {"resources", {{"--count", "100"}, {"resources_request_tasks_per_second", "resources_request_ratio"}}},
      {"resource-backlog",
       {{"--workers", "3", "--count", "10", "--waiting", "50"},
        {"resources_backlog_waiting_count", "resources_backlog_plain_p50_ratio",
         "resources_backlog_request_p50_ratio"}}},
      {"growth",
       {{"--size", "3", "--count", "60", "--only", "limit_keys_and_weighted_queues"},
        {"growth_limit_keys_and_weighted_queues_task_ratio", "growth_limit_keys_and_weighted_queues_status_ratio",
         "growth_limit_keys_and_weighted_queues_metrics_ratio"}}},
      {"plan-forkjoin", {{"--count", "50"}, {"plan_forkjoin_steps_per_second", "plan_forkjoin_submit_seconds"}}},
      {"plan-chain", {{"--count", "10"}, {"plan_chain_steps_per_second", "plan_chain_ms_per_step"}}},
      {"plan-random",
       {{"--count", "60", "--layers", "5", "--needs", "2", "--seed", "3"}, {"plan_random_steps_per_second"}}},
      {"processes",
       {{"--count", "40", "--warm-up", "5", "--slots", "2"},
        {"processes_per_second", "processes_bare_per_second", "processes_bare_ratio"}}},
      {"floor",
       {{"--count", "50", "--warm-up", "5"}, {"floor_append_p50_us", "floor_request_p50_us", "floor_switch_p50_us"}}},
      {"backlog",
       {{"--count", "60"},
        {"backlog_create_tasks_per_second", "backlog_empty_lifecycle_tasks_per_second",
         "backlog_full_lifecycle_tasks_per_second", "backlog_full_dispatch_latency_p50_us", "backlog_lifecycle_ratio",
         "backlog_storage_bytes_per_task"}}},
      {"restart", {{"--count", "300"}, {"restart_seconds", "restart_after_kill_seconds"}}},
      {"failover",
       {{"--tries", "1", "--writers", "2"},
        {"failover_p50_seconds", "failover_max_seconds", "failover_return_p50_seconds", "failover_tries_count",
         "failover_acknowledged_tasks_count"}}},
  };
  return all;
}

nlohmann::json report_of(const std::string& scenario, std::vector<std::string> more) {
  std::vector<std::string> arguments{program("hive-bench"), scenario, "-o", "json"};
  arguments.insert(arguments.end(), more.begin(), more.end());
  const auto done = run(arguments, {}, std::chrono::seconds{100});
  INFO(done.output);
  REQUIRE(done.status == 0);
  // Progress may stand before it.
  const auto start = done.output.find('{');
  REQUIRE(start != std::string::npos);
  return nlohmann::json::parse(done.output.substr(start));
}

nlohmann::json check_scenario(const std::string& name, const std::vector<std::string>& more = {}) {
  const temporary_folder folder;
  auto arguments = tiny_runs().at(name).arguments;
  arguments.insert(arguments.end(), {"--folder", folder.path().string()});
  arguments.insert(arguments.end(), more.begin(), more.end());
  auto report = report_of(name, arguments);
  CHECK(report.at("scenario") == name);
  for (const auto& figure : tiny_runs().at(name).figures) {
    INFO(figure);
    REQUIRE(report.at("figures").contains(figure));
    CHECK(report.at("figures").at(figure).get<double>() > 0);
  }
  for (const auto& [figure, value] : report.at("figures").items()) {
    INFO(figure);
    CHECK(value.is_number());
  }
  CHECK(std::filesystem::is_empty(folder.path()));
  return report;
}

}  // namespace

TEST_CASE("lifecycle runs") { check_scenario("lifecycle"); }
TEST_CASE("create runs") { check_scenario("create"); }
TEST_CASE("dispatch-latency runs") { check_scenario("dispatch-latency"); }
TEST_CASE("cpp-interfaces runs") { check_scenario("cpp-interfaces"); }
TEST_CASE("steady runs") { check_scenario("steady"); }
TEST_CASE("array runs") { check_scenario("array"); }
TEST_CASE("growth runs") { check_scenario("growth"); }
TEST_CASE("plan-forkjoin runs") { check_scenario("plan-forkjoin"); }
TEST_CASE("plan-chain runs") { check_scenario("plan-chain"); }
TEST_CASE("plan-random runs") { check_scenario("plan-random"); }
TEST_CASE("backlog runs") {
  const double bytes = check_scenario("backlog").at("figures").at("backlog_storage_bytes_per_task");
  CHECK(std::llround(bytes * 60) % 4096 == 0);  // whole pages, without an estimate for rows in memory
}
TEST_CASE("restart runs") { check_scenario("restart"); }
TEST_CASE("floor runs") { check_scenario("floor"); }
TEST_CASE("floor ends when it has too few descriptors, and says what for") {
  bool has_said_why = false;
  for (int descriptors = 9; descriptors <= 16; ++descriptors) {
    // The leak check at exit needs descriptors of its own.
    const auto done = run({"sh", "-c", "ulimit -n $1; exec \"$0\" floor --count 5 --warm-up 1", program("hive-bench"),
                           std::to_string(descriptors)},
                          {"ASAN_OPTIONS=detect_leaks=0"}, std::chrono::seconds{20});
    INFO(descriptors << ": " << done.output);
    CHECK((done.status == 0 || done.status == 1));
    has_said_why = has_said_why || done.output.find("cannot connect over loopback") != std::string::npos;
  }
  CHECK(has_said_why);
}
TEST_CASE("processes runs") { check_scenario("processes"); }
TEST_CASE("resources runs") { check_scenario("resources"); }
TEST_CASE("resource-backlog runs") { check_scenario("resource-backlog"); }
TEST_CASE("failover runs") { check_scenario("failover"); }
TEST_CASE("lifecycle runs on a cluster") { check_scenario("lifecycle", {"--nodes", "3"}); }

TEST_CASE("every scenario that the help names has a tiny run") {
  const auto help = run({program("hive-bench"), "--help"});
  REQUIRE(help.status == 0);
  const auto list = help.output.find("Subcommands:");
  REQUIRE(list != std::string::npos);
  std::istringstream lines{help.output.substr(list)};
  std::set<std::string> named;
  std::string line;
  std::getline(lines, line);
  while (std::getline(lines, line) && !line.empty()) {
    if (line.rfind("  ", 0) == 0 && line.size() > 2 && line[2] != ' ')
      named.insert(line.substr(2, line.find(' ', 2) - 2));
  }
  std::set<std::string> run_here;
  for (const auto& [name, how] : tiny_runs()) run_here.insert(name);
  CHECK(named == run_here);
}

TEST_CASE("every task at a rate is measured, from its intended start") {
  const auto report = report_of("dispatch-latency", {"--rate", "500", "--count", "100", "--warm-up", "7"});
  CHECK(report.at("figures").at("dispatch_latency_samples_count") == 100);
  CHECK(report.at("settings").at("rate_per_second") == 500.0);
}

TEST_CASE("a steady run on a cluster retries one task in 20, purges, and writes its plot") {
  const temporary_folder folder;
  const auto plot = folder.path() / "plot.svg";
  const auto samples = folder.path() / "samples.json";
  const auto taken = report_of("steady", {"--nodes", "3", "--rate", "50", "--duration", "4", "--retention", "1",
                                          "--plot", plot.string(), "--samples", samples.string()})
                         .at("figures");
  CHECK(taken.at("steady_dispatch_latency_samples_count") == 200);
  CHECK(taken.at("steady_retried_tasks_count") == 10);
  CHECK(taken.at("steady_stored_tasks_count") < 200);
  CHECK_THAT(hive::read_whole_file(plot), Catch::Contains("Steady state on 3 nodes: 50 tasks a second"));
  CHECK(nlohmann::json::parse(hive::read_whole_file(samples)).size() == 10);
}

TEST_CASE("a steady run that cannot give its results is refused at once") {
  const auto no_file = run({program("hive-bench"), "steady", "--plot", "/no/such/plot.svg"});
  CHECK(no_file.status == 1);
  CHECK_THAT(no_file.output, Catch::Contains("cannot write /no/such/plot.svg"));
  const auto too_many = run({program("hive-bench"), "steady", "--rate", "1000000"});
  CHECK(too_many.status == 1);
  CHECK_THAT(too_many.output, Catch::Contains("lower --rate or --duration"));
}

TEST_CASE("every node is started from the given program, with the given settings") {
  const std::size_t nodes = GENERATE(1U, 3U);
  const temporary_folder folder;
  const auto wrapper = folder.path() / "hived";
  std::ofstream{wrapper} << "#!/bin/sh\necho \"$*\" >>\"$0.starts\"\nexec '" << program("hived") << "' \"$@\"\n";
  std::filesystem::permissions(wrapper, std::filesystem::perms::owner_all);
  report_of("lifecycle", {"--count", "10", "--nodes", std::to_string(nodes), "--hived", wrapper.string(), "--set",
                          "tasks.retry_attempts=4", "--set", "tasks.returns_max=5"});
  std::ifstream starts{wrapper.string() + ".starts"};
  std::size_t count = 0;
  for (std::string line; std::getline(starts, line); ++count)
    CHECK_THAT(line, Catch::Contains("--set tasks.retry_attempts=4 --set tasks.returns_max=5"));
  CHECK(count == nodes);
}

TEST_CASE("the benchmark measures a node that runs already and leaves it running") {
  node measured;
  const auto report = report_of("lifecycle", {"--count", "50", "--connect", measured.endpoint()});
  CHECK(report.at("figures").at("lifecycle_tasks_count") == 50);
  const auto status = measured.connect()->status();
  REQUIRE(status);
  REQUIRE(status->tasks_size() == 1);
  CHECK(status->tasks(0).by_state(hive::v1::TASK_STATE_COMPLETED) == 50);
}

TEST_CASE("the keys of a backlog ascend unless they are to be scattered") {
  const bool is_scattered = GENERATE(false, true);
  const node measured;
  std::vector<std::string> arguments{"--count", "15", "--connect", measured.endpoint()};
  if (is_scattered) arguments.emplace_back("--scattered-keys");
  const auto report = report_of("backlog", arguments);
  CHECK(report.at("settings").at("scattered_keys") == is_scattered);
  CHECK_FALSE(report.at("figures").contains("backlog_elections_count"));
  const auto queued = measured.connect()->get_queued_tasks();
  REQUIRE(queued);
  std::vector<std::string> keys;
  for (const auto& task : queued->tasks()) keys.push_back(task.spec().idempotency_key());
  REQUIRE(keys.size() == 15);
  CHECK(std::is_sorted(keys.begin(), keys.end()) == !is_scattered);
}

TEST_CASE("a backlog in a cluster tells how often a leader was elected meanwhile") {
  CHECK(report_of("backlog", {"--count", "5", "--nodes", "3"}).at("figures").contains("backlog_elections_count"));
}

TEST_CASE("the benchmark says why it cannot start") {
  const auto refused = run({program("hive-bench"), "lifecycle", "--count", "0"});
  CHECK(refused.status == 2);
  const auto nowhere = run({program("hive-bench"), "lifecycle", "--folder", "/no/such/folder"});
  CHECK(nowhere.status == 1);
  CHECK(nowhere.output.find("/no/such/folder") != std::string::npos);
  const auto no_program = run({program("hive-bench"), "lifecycle", "--hived", "/no/such/hived"});
  CHECK(no_program.status == 1);
  CHECK_THAT(no_program.output, Catch::Contains("cannot run /no/such/hived"));
  const auto no_setting = run({program("hive-bench"), "lifecycle", "--set", "tasks.colour=red"});
  CHECK(no_setting.status == 1);
  CHECK_THAT(no_setting.output, Catch::Contains("colour"));
  CHECK(run({program("hive-bench"), "lifecycle", "--set", "tasks.returns_max=5", "--connect", "localhost:1"}).status ==
        2);
}

TEST_CASE("the benchmark says how many nodes there can be") {
  const auto refusal = [](std::vector<std::string> arguments) {
    arguments.insert(arguments.begin(), program("hive-bench"));
    const auto refused = run(arguments);
    CHECK(refused.status == 2);
    return refused.output;
  };
  using Catch::Contains;
  CHECK_THAT(refusal({"lifecycle", "--nodes", "4"}), Contains("must be 1, 3 or 5, not 4"));
  CHECK_THAT(refusal({"lifecycle", "--nodes", "9"}), Contains("must be 1, 3 or 5, not 9"));
  CHECK_THAT(refusal({"lifecycle", "--nodes", "3", "--connect", "localhost:1"}), Contains("give only one of them"));
  CHECK_THAT(refusal({"restart", "--nodes", "3"}), Contains("--nodes") && Contains("restarts a standalone node"));
  CHECK_THAT(refusal({"failover", "--nodes", "1"}), Contains("--nodes") && Contains("failover needs a cluster"));
}

TEST_CASE("a report tells how many nodes there were, if it knows") {
  CHECK(report_of("plan-chain", {"--count", "2"}).at("settings").at("nodes") == 1);
  node measured;
  const auto report = report_of("plan-chain", {"--count", "2", "--connect", measured.endpoint()});
  CHECK(report.at("settings").at("nodes").is_null());
}

TEST_CASE("a benchmark that is told to end leaves no process and no folder behind") {
  const std::string nodes = GENERATE("1", "3");
  const temporary_folder folder;
  process benchmark{{program("hive-bench"), "lifecycle", "--count", "100000000", "--nodes", nodes, "--folder",
                     folder.path().string()},
                    folder.path() / "output"};
  // hived serves as soon as its ports are known.
  std::set<pid_t> pids;
  REQUIRE(eventually([&] {
    std::error_code gone;  // files come and go meanwhile
    for (std::filesystem::recursive_directory_iterator entry{folder.path(), gone}, end; !gone && entry != end;
         entry.increment(gone)) {
      if (entry->path().filename() != "ports.json") continue;
      pid_t pid = 0;
      std::ifstream{entry->path().parent_path() / "LOCK"} >> pid;
      if (pid > 0) pids.insert(pid);
    }
    return pids.size() == std::stoul(nodes);
  }));
  for (const pid_t pid : pids) REQUIRE(::kill(pid, 0) == 0);
  benchmark.signal(SIGTERM);
  CHECK(benchmark.wait(std::chrono::seconds{10}) == 128 + SIGTERM);
  for (const auto& left : std::filesystem::directory_iterator{folder.path()}) CHECK(left.path().filename() == "output");
  for (const pid_t pid : pids) CHECK(eventually([pid] { return ::kill(pid, 0) != 0; }));
}

TEST_CASE("the short growth run leaves out the pairs with workers") {
  const auto done =
      run({program("hive-bench"), "growth", "--short", "--only", "queues_and_workers"}, {}, std::chrono::seconds{100});
  CHECK(done.status != 0);
  CHECK_THAT(done.output, Catch::Contains("there is no case named queues_and_workers"));
}
