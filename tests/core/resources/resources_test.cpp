#include "base/resources.hpp"

#include <algorithm>
#include <catch2/catch.hpp>
#include <map>
#include <random>
#include <string>
#include <vector>

#include "core/queries/queries.hpp"
#include "core/queries/resource_figures.hpp"
#include "tests/core/resources/resource_fixture.hpp"

namespace hive::core {
namespace {

TEST_CASE("amounts are exact, and nonsense is refused") {
  CHECK(*parse_amount("0.0001") == 1);
  CHECK(amount_text(*parse_amount("1.5GiB")) == "1610612736");
  CHECK(amount_text(*parse_amount("2.50")) == "2.5");
  for (const char* text :
       {"", "-1", "1e3", "0.00001", "4g", "4i", "4KB", "m", "0.01m", "101T", "1.2.3", "101TB", "99999999999999999999"})
    CHECK_FALSE(parse_amount(text).has_value());
}

TEST_CASE("the units of Slurm and Kubernetes, and a maximum, are read") {
  const auto [text, first, fifth] = GENERATE(Catch::Generators::table<std::string, std::string, std::string>(
      {{"1K + 1Ki", "2048", "2048"},
       {"1M + 1Mi", "2097152", "2097152"},
       {"0.5G + 0.5Gi", "1073741824", "1073741824"},
       {"0.5T + 0.5 Ti", "1099511627776", "1099511627776"},
       {"500m * attempt", "0.5", "2.5"},
       {"min(1 + 2 * attempt, 8)", "3", "8"},
       {"min(1kB,100 * 2 ^ attempt)", "200", "1000"}}));
  const v1::TaskSpec spec = resource_fixture::asking({{"disk", text}});
  REQUIRE(parse_requests(spec));
  CHECK(amount_text(parse_requests(spec)->front().front().amount) == first);
  CHECK(amount_text(parse_requests(spec, 4)->front().front().amount) == fifth);
}

TEST_CASE("a malformed maximum, and thousandths of memory, are refused") {
  for (const char* text : {"min(", "min(1)", "min(1,)", "min(1, 2, 3)", "max(1, 2)", "min(all, 2)", "min(1G, 500m)"})
    CHECK_FALSE(parse_requests(resource_fixture::asking({{"memory", text}})));
  CHECK_FALSE(parse_pools(resource_fixture::asking({{"memory", "500m"}}).resources()));
}

TEST_CASE("an amount can grow with each failed attempt") {
  const auto amount_at = [](const std::string& text, std::uint32_t failures) {
    const auto variants = parse_requests(resource_fixture::asking({{"memory", text}}), failures);
    return variants ? amount_text(variants->front().front().amount) : "refused";
  };
  CHECK(amount_at("1kB * attempt", 2) == "3000");
  CHECK(amount_at("attempt*1kB + 24", 0) == "1024");
  CHECK(amount_at("0.5 * 2 ^ attempt", 2) == "4");
  CHECK(amount_at("attempt", 1) == "2");
  CHECK(amount_at("1GiB * 10 ^ attempt + 1", 999) == "100000000000000");
  for (const char* text : {"1 *", "+", "1 * 2", "2 ^ 2", "0 ^ attempt", "1 - attempt", "all * attempt", "1 * attempts"})
    CHECK(amount_at(text, 0) == "refused");
}

TEST_CASE_METHOD(resource_fixture, "tasks with a request take no slot, unless the worker has no lanes") {
  v1::WorkerSpec made = with_pools({{"cpus", "[0-15]"}});
  const std::uint32_t grants_max = GENERATE(0U, 3U, 256U);
  made.set_grants_max(grants_max);
  const auto worker = register_worker(made).worker();
  for (int i = 0; i < 20; ++i) ask({{"cpus", "1"}});
  created();
  created();
  CHECK(fill(worker).size() == 1 + std::min(grants_max, 16U));
  restart();
  CHECK(rules.capacity_of({worker.id()}).held == 1);
  CHECK(get_worker(tables, {worker.id()})->tasks_ahead() == 0);
  CHECK(fill(worker).empty());
}

TEST_CASE_METHOD(resource_fixture, "prefetched tasks share the grants of running ones, and overtake nobody") {
  const auto worker = offering({{"cpus", "[a,b]"}});
  task_ids tasks;
  for (int i = 0; i < 5; ++i) tasks.push_back(ask({{"cpus", "1"}}));
  const auto large = ask({{"cpus", "2"}});
  ask({{"cpus", "1"}});
  CHECK(fill(worker, /*prefetch=*/2).size() == 4);
  restart();
  CHECK(fill(worker, /*prefetch=*/9) == task_ids{tasks[4]});
  std::string cores;
  for (const auto task : tasks) cores += items(task);
  CHECK(cores == "ababa");
  CHECK(status(tasks[0]).grant().lane() == status(tasks[2]).grant().lane());
  CHECK(status(tasks[0]).grant().lane() != status(tasks[1]).grant().lane());
  for (const auto task : tasks) {
    CHECK(get_worker(tables, {worker.id()})->resource_loads(0).used() == (task == tasks[4] ? "1" : "2"));
    complete(worker, task);
  }
  CHECK(fill(worker) == task_ids{large});
}

TEST_CASE_METHOD(resource_fixture, "fractions share an item, and whole items are never shared") {
  const auto worker = offering({{"gpus", "[a,b,c]"}});
  const task_ids tasks{ask({{"gpus", "0.5"}}), ask({{"gpus", "1.25"}}), ask({{"gpus", "0.7"}})};
  ask({{"gpus", "0.5"}});  // 0.55 are free, but on two items
  CHECK(fill(worker) == tasks);
  CHECK(items(tasks[0]) == "a");
  CHECK(items(tasks[1]) == "ba");
  CHECK(items(tasks[2]) == "c");
}

TEST_CASE_METHOD(resource_fixture, "a worker without pools gets only tasks without a request") {
  const auto plain = registered();
  CHECK(create(asking({{"cpus", "1"}})).warning() == "no known worker offers cpus=1; the task waits until one does");
  const auto task = created();
  CHECK(fill(plain) == task_ids{task});
}

TEST_CASE_METHOD(resource_fixture, "resources stay taken until the worker has stopped the attempt") {
  const auto worker = offering({{"cpus", "1"}});
  const auto first = ask({{"cpus", "all"}}, 500);
  const auto second = ask({{"cpus", "1"}});
  REQUIRE(fill(worker) == task_ids{first});
  start(worker, first);
  SECTION("canceled") { cancel(first); }
  SECTION("ended by a client") { REQUIRE(is_ok(update(first, v1::TASK_STATE_COMPLETED, 1).status())); }
  SECTION("canceled at once") {
    v1::Command command;
    command.mutable_cancel_task()->set_task_id(first);
    command.mutable_cancel_task()->set_is_immediate(true);
    REQUIRE(is_ok(apply(command).status()));
  }
  SECTION("timed out") {
    now += 500;
    tick();
  }
  CHECK(fill(worker).empty());
  restart();
  CHECK(fill(worker).empty());
  confirm_cancel(worker, first);
  CHECK(fill(worker) == task_ids{second});
}

TEST_CASE_METHOD(resource_fixture, "a thousand sizes share few signatures, and oversized tasks hide no smaller one") {
  const auto worker = offering({{"memory", "1030"}});
  for (int size = 1'031; size < 2'031; ++size) ask({{"memory", std::to_string(size)}});
  CHECK(tables.size(table::signature) <= 16);
  const auto fitting = ask({{"memory", "1030"}});
  CHECK(fill(worker) == task_ids{fitting});
  CHECK(tables.size(table::signature) <= 32);
  complete(worker, fitting);
  CHECK(fill(worker).empty());
  CHECK(rules.rows_written() == 0);
  restart();
  // They have kept their order.
  CHECK(fill(offering({{"memory", "2063"}}, "large")) == task_ids{fitting - 1'000, fitting - 999});
}

TEST_CASE("without signatures to spare, an offer looks behind oversized tasks") {
  core_limits limits;
  limits.signatures_max = 1;
  resource_fixture node{limits};
  const auto worker = node.offering({{"memory", "1030"}});
  for (int i = 0; i < 100; ++i) node.ask({{"memory", "1031"}});
  const auto fitting = node.ask({{"memory", "1030"}});
  CHECK(node.fill(worker) == resource_fixture::task_ids{fitting});
  node.restart();
}

TEST_CASE("a task gets a narrower class although finished tasks have filled the signatures") {
  core_limits limits;
  limits.signatures_max = 200;
  resource_fixture node{limits};
  for (std::uint32_t i = 0; i < limits.signatures_max; ++i)
    REQUIRE(is_ok(node.cancel(node.created(resource_fixture::spec("type-" + std::to_string(i)))).status()));
  const auto worker = node.offering({{"memory", "1030"}});
  const auto oversized = node.ask({{"memory", "1031"}});
  const auto fitting = node.ask({{"memory", "1030"}});
  const std::uint32_t shared_class = node.status(fitting).signature_id();
  REQUIRE(node.status(oversized).signature_id() == shared_class);
  CHECK(node.fill(worker) == resource_fixture::task_ids{fitting});
  CHECK(node.status(oversized).signature_id() != shared_class);
  node.restart();
}

TEST_CASE_METHOD(resource_fixture, "a request that has outgrown the workers starts over after a retry by hand") {
  const auto worker = offering({{"memory", "250"}});
  v1::TaskSpec made = asking({{"memory", "100 * attempt"}});
  made.mutable_retry()->set_max_attempts(5);
  const auto task = created(made);
  for (const std::uint32_t attempt_number : {1U, 2U}) {
    REQUIRE(fill(worker) == task_ids{task});
    CHECK(status(task).grant().shares(0).amount() == std::to_string(100 * attempt_number));
    fail(worker, task, attempt_number, /*is_retryable=*/true);
    now += 600'000;
    tick();
  }
  CHECK(fill(worker).empty());
  cancel(task);
  retry(task);
  restart();
  CHECK(fill(worker) == task_ids{task});
  CHECK(status(task).grant().shares(0).amount() == "100");
}

TEST_CASE_METHOD(resource_fixture, "a worker takes no task that may outlast its lifetime") {
  v1::WorkerSpec made = worker_spec("w");
  made.set_lifetime_ms(1'000);
  const auto worker = register_worker(made).worker();
  for (int i = 0; i < 300; ++i) ask({}, 1'001);
  const task_ids fitting{ask({}, 1'000), ask({})};
  CHECK(fill(worker) == fitting);
  CHECK_FALSE(rules.has_ready_for({worker.id()}));
  restart();
  now += 500;
  CHECK(register_worker(made).worker().retires_unix_ms() == worker.retires_unix_ms());
  CHECK(fill(registered("lasting")).size() == 4);
}

TEST_CASE("a new worker displaces an ended one when there are too many") {
  core_limits limits;
  limits.workers_max = 2;
  resource_fixture node{limits};
  node.registered("a");
  const auto ended = node.registered("b");
  CHECK_FALSE(is_ok(node.register_worker(resource_fixture::worker_spec("c")).status()));
  node.end_worker(ended, /*is_lost=*/false);
  node.registered("c");
  CHECK(node.event_names() == std::vector<std::string>{"worker.purged", "worker.registered"});
  node.restart();
}

TEST_CASE_METHOD(resource_fixture, "the demand figures count held and startable tasks, and keep GPU tasks apart") {
  using counts = decltype(resource_figures::demand);
  backlog_bookmarks bookmarks;
  CHECK(read_resource_figures(tables, bookmarks).demand == counts{{{"default", ""}, 0}});
  v1::Command command;
  command.mutable_set_queue()->mutable_queue()->set_name("night");
  command.mutable_set_queue()->mutable_queue()->set_max_running(2);
  apply(command);
  v1::TaskSpec nightly = spec();
  nightly.set_queue("night");
  for (int i = 0; i < 5; ++i) {
    ask({{"cpus", "1"}, {"gpus", "0.5"}});
    created(nightly);
  }
  ask({{"cpus", "1"}});
  REQUIRE(fill(offering({{"cpus", "8"}, {"gpus", "[0]"}})).size() == 4);
  restart();
  const resource_figures figures = read_resource_figures(tables, bookmarks);
  CHECK(figures.demand == counts{{{"default", ""}, 1}, {{"default", "gpus"}, 5}, {{"night", ""}, 2}});
  CHECK(figures.pools.at("cpus").total == 8);
  CHECK(figures.pools.at("cpus").used == 3);
}

TEST_CASE_METHOD(resource_fixture, "in a random history, no worker holds more than it offers") {
  std::mt19937 random{GENERATE(1U, 2U, 3U)};
  const std::vector<v1::Worker> workers{offering({{"gpus", "[0-1]"}, {"memory", "100"}}, "a"),
                                        offering({{"gpus", "[0-3]"}, {"memory", "70"}}, "b")};
  std::vector<std::vector<v1::TaskAssignment>> running(workers.size());  // as the workers see it
  std::size_t started = 0;
  for (int round = 0; round < 300; ++round) {
    now += static_cast<std::int64_t>(random() % 400);
    ask({{"gpus", amount_text((1 + (random() % 8)) * 2'500)}, {"memory", std::to_string(1 + (random() % 60))}});
    const std::size_t at = random() % workers.size();
    auto& own = running[at];
    while (!own.empty() && random() % 3 != 0) {
      complete(workers[at], own.front().task_id(), own.front().attempt());
      own.erase(own.begin());
    }
    if (round % 50 == 49) restart();
    started += fill(workers[at]).size();
    for (const auto& made : out.assignments) own.push_back(made.message);
    double memory = 0;
    std::map<std::string, double> gpus;
    for (const v1::TaskAssignment& one : own) {
      memory += std::stod(one.spec().resources(1).value());
      double left = std::stod(one.spec().resources(0).value());
      for (const std::string& item : one.grant().shares(0).items()) {
        REQUIRE((gpus[item] += std::min(left, 1.0)) <= 1.0);
        left -= std::min(left, 1.0);
      }
      REQUIRE(left == 0);
    }
    REQUIRE(memory <= (at == 0 ? 100 : 70));
  }
  CHECK(started > 150);
}

}  // namespace
}  // namespace hive::core
