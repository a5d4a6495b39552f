// Changes of all tasks that a filter finds, and failures by their cause.
#include <catch2/catch.hpp>
#include <fstream>
#include <nlohmann/json.hpp>
#include <string>
#include <vector>

#include "tests/integration/support/ask_hivectl.hpp"

using namespace hive;
using namespace hive::test;
using namespace std::chrono_literals;
using nlohmann::json;

namespace {

constexpr int usage = 2;
constexpr int missing = 12;
constexpr std::size_t many = 2'500;

void create(const node& server, const std::string& type, std::size_t count) {
  std::vector<v1::TaskSpec> specs(count, task_of(type, 1));
  for (auto& spec : specs) {
    v1::Label& label = *spec.add_labels();
    label.set_key("team");
    label.set_value(type == "fail" ? "a" : "b");
  }
  const auto created = server.connect()->create_tasks(std::move(specs));
  REQUIRE(created);
  for (const auto& one : *created) REQUIRE(one);
}

std::uint64_t count_of(const node& server, const std::string& state) {
  return ask(server, {"task", "list", "--count", "--state", state}).at("total").get<std::uint64_t>();
}

}  // namespace

TEST_CASE("all tasks that a filter finds are canceled, retried and purged by one command") {
  node server;
  create(server, "noop", many);
  create(server, "other", 10);
  CHECK(ask(server, {"task", "cancel", "--type", "noop", "--dry-run"}).at("changed") == many);
  CHECK(count_of(server, "queued") == many + 10);
  CHECK(ask(server, {"task", "cancel", "--type", "noop", "--message", "not needed"}).at("changed") == many);
  CHECK(count_of(server, "queued") == 10);
  CHECK(ask(server, {"task", "retry", "--label", "team=b", "--created-after", "1h"}).at("changed") == many);
  CHECK(count_of(server, "queued") == many + 10);
  CHECK(ask(server, {"task", "cancel", "--title-contains", "noo", "--finished-after", "1h"}).at("changed") == 0);
  CHECK(ask(server, {"task", "cancel", "--created-before", "2100-01-01T00:00:00Z"}).at("changed") == many + 10);
  CHECK(server.ctl({"task", "purge", "--type", "noop"}).output == std::to_string(many) + " purged\n");
  CHECK(count_of(server, "canceled") == 10);
  CHECK(server.ctl({"task", "cancel"}).status == usage);
  const std::string one = created(server, {}, "true");
  const std::vector<std::vector<std::string>> for_filters{{"--dry-run"}, {"--rate", "5"}, {"--type", "process"}};
  for (const auto& options : for_filters) {
    std::vector<std::string> words{"task", "cancel", one};
    words.insert(words.end(), options.begin(), options.end());
    CHECK(server.ctl(words).status == usage);
  }
  CHECK(state_of(server, one) == "queued");
  CHECK(server.ctl({"task", "purge", "--type", "other", "--if-revision", "x"}).status == usage);
}

TEST_CASE("a change of many tasks goes on without who asked for it, and is stopped by its number") {
  node server;
  create(server, "noop", 1'000);
  const auto client = server.connect();
  v1::BulkChange wanted;
  wanted.set_action(v1::BulkChange::ACTION_CANCEL);
  wanted.mutable_filter()->set_type("noop");
  wanted.set_rate(50);
  const auto started = client->start_bulk_change(wanted);
  REQUIRE(started);
  REQUIRE(eventually([&] { return client->get_bulk_change(started->id())->changed() >= 50; }));
  server.kill();
  server.start();
  REQUIRE(eventually([&] { return count_of(server, "canceled") >= 100; }));
  const auto id = std::to_string(started->id());
  CHECK_THAT(server.ctl({"bulk", "list"}).output, Catch::Contains("running") && Catch::Contains("canceled"));
  CHECK_THAT(server.ctl({"bulk", "stop", id}).output, Catch::Contains("canceled, then stopped"));
  const auto canceled = count_of(server, "canceled");
  CHECK(ask(server, {"bulk", "show", id}).at("changed") == canceled);
  CHECK(canceled < 1'000);
  CHECK(count_of(server, "queued") == 1'000 - canceled);
  CHECK(server.ctl({"bulk", "show", "7"}).status == missing);
  CHECK(ask(server, {"task", "cancel", "--type", "noop", "--rate", "1000000"}).at("changed") == 1'000 - canceled);
}

TEST_CASE("failures are told by their cause, and retried by it") {
  node server;
  create(server, "fail", 40);
  const auto worker = server.start_worker("w", 8);
  REQUIRE(eventually([&] { return count_of(server, "failed") == 40; }));
  const json groups = ask(server, {"task", "failures", "--finished-before", "2100-01-01T00:00:00Z"});
  REQUIRE(groups.size() == 1);
  CHECK(groups.at(0).at("count") == 40);
  CHECK(groups.at(0).at("type") == "fail");
  const auto group = groups.at(0).at("id").get<std::string>();
  CHECK_THAT(server.ctl({"task", "failures"}).output, Catch::Contains(group));
  CHECK(ask(server, {"task", "failures", "--retry", group}).at("changed") == 40);
  CHECK(server.ctl({"task", "failures", "--retry", "0000000000000000"}).status == missing);
}

TEST_CASE("each option that says which tasks finds those, for every command that takes it") {
  node server;
  create(server, "fail", 4);
  create(server, "other", 3);
  const auto file = server.folder() / "plan.yaml";
  std::ofstream{file} << "failure_policy: continue\nsteps: [{name: bad, type: fail, retry: {max_attempts: 1}}, "
                         "{name: waits, type: other}]\n";
  const auto plan = ask(server, {"plan", "submit", file.string()}).at("plan_id").get<std::string>();
  const auto worker = server.start_worker("w", 8);
  REQUIRE(eventually([&] { return count_of(server, "failed") == 5; }));

  const auto found = [&](std::vector<std::string> arguments) {
    const json told = ask(server, std::move(arguments));
    if (!told.is_array()) return told.at("changed").get<std::uint64_t>();
    std::uint64_t sum = 0;
    for (const auto& group : told) sum += group.at("count").get<std::uint64_t>();
    return sum;
  };
  // `cancel` takes what has not ended, the others what has.
  CHECK(found({"task", "cancel", "--plan", plan, "--dry-run"}) == 1);
  CHECK(found({"task", "cancel", "--label", "team=b", "--dry-run"}) == 3);
  CHECK(found({"task", "cancel", "--created-after", "1h", "--dry-run"}) == 4);
  CHECK(found({"task", "cancel", "--finished-before", "0s", "--dry-run"}) == 0);

  CHECK(found({"task", "retry", "--plan", plan, "--dry-run"}) == 1);
  CHECK(found({"task", "retry", "--title-contains", "fai", "--dry-run"}) == 4);
  CHECK(found({"task", "retry", "--created-before", "1h", "--dry-run"}) == 0);
  CHECK(found({"task", "retry", "--finished-after", "1h", "--dry-run"}) == 5);
  CHECK(found({"task", "retry", "--finished-before", "1h", "--dry-run"}) == 0);

  CHECK(found({"task", "purge", "--label", "team=a", "--dry-run"}) == 4);
  CHECK(found({"task", "purge", "--title-contains", "other", "--dry-run"}) == 0);
  CHECK(found({"task", "purge", "--created-after", "1h", "--created-before", "1h", "--dry-run"}) == 0);
  CHECK(found({"task", "purge", "--finished-after", "1h", "--finished-before", "0s", "--dry-run"}) == 4);
  CHECK(server.ctl({"task", "purge", "--plan", plan}).status == usage);  // its steps go with it

  CHECK(found({"task", "failures", "--plan", plan}) == 1);
  CHECK(found({"task", "failures", "--label", "team=a"}) == 4);
  CHECK(found({"task", "failures", "--type", "other"}) == 0);
  CHECK(found({"task", "failures", "--title-contains", "fai"}) == 4);
  CHECK(found({"task", "failures", "--created-after", "1h"}) == 5);
  CHECK(found({"task", "failures", "--created-before", "1h"}) == 0);
  CHECK(found({"task", "failures", "--finished-after", "1h"}) == 5);
  CHECK(ask(server, {"task", "cancel", "--created-after", "1h"}).at("changed") == 4);
  CHECK(server.ctl({"task", "retry", "--created-after", "1h"}).output ==
        "8 retried\n");  // the plan, too, and its steps with it
}
