// Large plans through real processes.
#include <spawn.h>
#include <sys/resource.h>
#include <sys/wait.h>
#include <unistd.h>

#include <catch2/catch.hpp>
#include <filesystem>
#include <fstream>
#include <string>
#include <vector>

#include "tests/integration/support/node_fixture.hpp"
#include "tests/lengths/sized.hpp"

using namespace hive;
using namespace hive::test;
using namespace std::chrono_literals;

namespace {

void run_plan(v1::PlanDocument document, const std::string& what) {
  node server;
  auto client = server.connect();
  const auto first = server.start_worker("w1", 64);
  const auto second = server.start_worker("w2", 64);
  const auto step_count = static_cast<std::uint32_t>(document.steps_size());
  const auto begun_at = std::chrono::steady_clock::now();
  const auto plan = client->submit_plan(std::move(document));
  REQUIRE(plan);
  const auto ended = client->wait_plan(plan_id{plan->plan_id()}, 300s);
  REQUIRE(ended);
  const auto took = std::chrono::duration<double>(std::chrono::steady_clock::now() - begun_at).count();
  CHECK(ended->status().state() == v1::PLAN_STATE_COMPLETED);
  CHECK(ended->status().steps_completed() == step_count);
  WARN(what << ": " << took << " s, " << step_count / took << " steps/s");
  CHECK(client->check()->violations().empty());
}

/// Runs hivectl to its end and answers the most memory that it took.
std::size_t peak_bytes(const node& server, const std::vector<std::string>& arguments) {
  std::vector<std::string> words{program("hivectl"), "--endpoint", server.endpoint()};
  words.insert(words.end(), arguments.begin(), arguments.end());
  std::vector<char*> argv;
  for (auto& word : words) argv.push_back(word.data());
  argv.push_back(nullptr);
  pid_t pid = 0;
  REQUIRE(::posix_spawn(&pid, argv[0], nullptr, nullptr, argv.data(), environ) == 0);
  int status = -1;
  rusage used{};
  REQUIRE(::wait4(pid, &status, 0, &used) == pid);
  CHECK(status == 0);
  return static_cast<std::size_t>(used.ru_maxrss) * 1024;
}

}  // namespace

TEST_CASE("hivectl takes at most ten times the size of a plan's file in memory") {
  constexpr int steps = 100'000;
  const node server;
  const auto path_of = [&](const std::string& name) { return (server.folder() / name).string(); };
  const auto write_yaml = [&](const std::string& path, int count, bool has_expressions) {
    std::ofstream file{path};
    file << "name: chain\nsteps:\n";
    for (int i = 0; i < count; ++i) {
      file << "- {name: s" << i << ", run: " << (has_expressions ? "'echo ${{ plan.name }}'" : "'true'");
      if (i > 0) file << ", needs: [s" << i - 1 << "]";
      if (i > 0 && has_expressions) file << ", if: steps.s" << i - 1 << ".exit_code == 0";
      file << "}\n";
    }
  };
  const auto check = [&](std::vector<std::string> command, const std::string& small, const std::string& large) {
    command.push_back(small);
    const auto by_itself = peak_bytes(server, command);
    command.back() = large;
    const auto all = peak_bytes(server, command);
    const auto size = std::filesystem::file_size(large);
    const double times = static_cast<double>(all - by_itself) / static_cast<double>(size);
    WARN(command[command.size() - 2] << ", a file of " << size << " bytes: " << times << " times as much in memory");
#if !defined(__SANITIZE_ADDRESS__)
    CHECK(times <= 10);
#endif
  };
  for (const bool has_expressions : {false, true}) {
    write_yaml(path_of("small.yaml"), 1, has_expressions);
    write_yaml(path_of("large.yaml"), steps, has_expressions);
    check({"plan", "submit"}, path_of("small.yaml"), path_of("large.yaml"));
    check({"plan", "submit", "--dry-run"}, path_of("small.yaml"), path_of("large.yaml"));
  }
}

TEST_CASE("a node takes less than 500 bytes for each small step of a plan that it refuses") {
  constexpr int steps = 100'000;
  node server;
  const auto client = server.connect();
  const auto peak_after_refusal = [&](int count) {
    v1::PlanDocument document;
    for (int i = 0; i < count; ++i) add_step(document, "s" + std::to_string(i), {}, task_of("noop"));
    document.add_targets("missing");
    const auto refused = client->submit_plan(std::move(document));
    REQUIRE_FALSE(refused);
    CHECK(refused.failure().field == "targets[0]");
    std::ifstream status{"/proc/" + std::to_string(server.hived().pid()) + "/status"};
    std::string word;
    while (status >> word && word != "VmHWM:") continue;
    std::size_t kib = 0;
    REQUIRE(status >> kib);
    return kib * 1024;
  };
  const std::size_t by_itself = peak_after_refusal(1);
  const std::size_t bytes_per_step = (peak_after_refusal(steps) - by_itself) / steps;
  WARN(bytes_per_step << " bytes per step");
#if !defined(__SANITIZE_ADDRESS__)
  CHECK(bytes_per_step < 500);
#endif
}

TEST_CASE("10,000 parallel steps between a fork and a join complete") {
  v1::PlanDocument document;
  add_step(document, "fork", {}, task_of("noop"));
  std::vector<std::string> middle;
  for (int i = 0; i < 10'000; ++i) {
    middle.push_back("step-" + std::to_string(i));
    add_step(document, middle.back(), {"fork"}, task_of("noop"));
  }
  add_step(document, "join", middle, task_of("noop"));
  run_plan(std::move(document), "fork, 10,000 steps, join");
}

TEST_CASE("a long chain of steps completes") {
  v1::PlanDocument document;
  for (int i = 0; i < sized(100, 1'000); ++i) {
    std::vector<std::string> needs;
    if (i > 0) needs.push_back("step-" + std::to_string(i - 1));
    add_step(document, "step-" + std::to_string(i), needs, task_of("noop"));
  }
  run_plan(std::move(document), "chain");
}
