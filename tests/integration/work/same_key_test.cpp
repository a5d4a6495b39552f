// The same idempotency key with the same content, and with other content, through real processes.
#include <catch2/catch.hpp>
#include <fstream>
#include <nlohmann/json.hpp>

#include "tests/integration/support/node_fixture.hpp"

using namespace hive;
using namespace hive::test;
using namespace std::chrono_literals;

namespace {

constexpr int status_already_exists = 13;

std::string plan_file(const node& server, const std::string& name, const std::string& line) {
  const auto path = server.folder() / name;
  std::ofstream{path} << "steps:\n- name: a\n  run: " + line + "\n";
  return path.string();
}

v1::PlanDocument chain_of(int steps, const std::string& last) {
  v1::PlanDocument document;
  document.set_name("chain");
  for (int i = 0; i < steps; ++i) {
    auto& step = *document.add_steps();
    step.set_name("s" + std::to_string(i));
    if (i > 0) step.add_needs("s" + std::to_string(i - 1));
    step.mutable_task()->set_type(i + 1 == steps ? last : "nobody");
  }
  return document;
}

}  // namespace

TEST_CASE("a key with other content is refused and names the task or plan that has it, at the command line") {
  const node server;
  const auto expect_taken = [&](const std::vector<std::string>& arguments, const std::string& holder) {
    const auto done = server.ctl(arguments);
    INFO(done.output);
    CHECK(done.status == status_already_exists);
    CHECK_THAT(done.output, Catch::Contains("already_exists") && Catch::Contains(holder));
  };
  const auto id_of = [&](std::vector<std::string> arguments, const char* member) {
    arguments.insert(arguments.begin(), {"-o", "json"});
    const auto done = server.ctl(arguments);
    INFO(done.output);
    REQUIRE(done.status == 0);
    return nlohmann::json::parse(done.output).at(member).get<std::string>();
  };
  const std::vector<std::string> first{"task", "create", "--key", "nightly", "--label", "a=1", "--label", "b=2", "--"};
  const auto with = [](std::vector<std::string> arguments, const std::vector<std::string>& more) {
    arguments.insert(arguments.end(), more.begin(), more.end());
    return arguments;
  };
  const auto task = id_of(with(first, {"true"}), "task_id");
  CHECK(id_of(with(first, {"true"}), "task_id") == task);
  // The order of labels is no content.
  CHECK(id_of({"task", "create", "--key", "nightly", "--label", "b=2", "--label", "a=1", "--", "true"}, "task_id") ==
        task);
  expect_taken(with(first, {"false"}), task);
  // Nobody waits for the task of somebody else.
  expect_taken({"task", "create", "--wait", "--key", "nightly", "--", "false"}, task);
  expect_taken(
      {"task", "create", "--key", "nightly", "--max-attempts", "7", "--label", "a=1", "--label", "b=2", "--", "true"},
      task);

  const auto yes = plan_file(server, "yes.yaml", "echo yes");
  const auto no = plan_file(server, "no.yaml", "echo no");
  const auto plan = id_of({"plan", "submit", "--title", "p", "--key", "nightly", yes}, "plan_id");
  CHECK(id_of({"plan", "submit", "--title", "p", "--key", "nightly", yes}, "plan_id") == plan);
  expect_taken({"plan", "submit", "--title", "p", "--key", "nightly", no}, plan);
  expect_taken({"plan", "submit", "--title", "p", "--wait", "--key", "nightly", no}, plan);
  expect_taken({"plan", "submit", "--title", "another", "--key", "nightly", yes}, plan);
}

TEST_CASE("a key with other content is refused in a batch and for a plan that arrives in parts") {
  node server;
  auto client = server.connect();
  auto spec = task_of("nobody");
  spec.set_idempotency_key("twice");
  auto other = spec;
  other.set_payload("[1]");
  const auto items = client->create_tasks({spec, other, spec});
  REQUIRE(items);
  REQUIRE(items->size() == 3);
  const auto& made = items->at(0);
  REQUIRE(made);
  REQUIRE_FALSE(items->at(1));
  CHECK(items->at(1).failure().code == errc::already_exists);
  CHECK_THAT(items->at(1).failure().message, Catch::Contains(to_string(made->id)));
  REQUIRE(items->at(2));
  CHECK(items->at(2)->is_replay);

  // More steps than one command takes, so that the plan is staged.
  constexpr int staged_steps = 3'000;
  plan_options options;
  options.idempotency_key = "staged";
  const auto plan = client->submit_plan(chain_of(staged_steps, "one"), options);
  REQUIRE(plan);
  const auto again = client->submit_plan(chain_of(staged_steps, "one"), options);
  REQUIRE(again);
  CHECK(again->is_replay());
  const auto refused = client->submit_plan(chain_of(staged_steps, "two"), options);
  REQUIRE_FALSE(refused);
  CHECK(refused.failure().code == errc::already_exists);
  CHECK_THAT(refused.failure().message, Catch::Contains(to_string(plan_id{plan->plan_id()})));

  // The holders are what they were after a restart.
  server.stop();
  server.start();
  const auto kept = client->create_task(other);
  REQUIRE_FALSE(kept);
  CHECK(kept.failure().code == errc::already_exists);
  REQUIRE(client->create_task(spec));
  CHECK(client->check()->violations().empty());
}
