#include "base/mig_slices.hpp"

#include <catch2/catch.hpp>

#include "tests/core/resources/resource_fixture.hpp"

namespace hive::core {
namespace {

v1::WorkerSpec with_lone_slices(const std::string& gpus) {
  v1::WorkerSpec made = resource_fixture::with_pools({{"gpus", gpus}}, "sliced");
  made.add_features(std::string{worker_feature::lone_mig_slices});
  return made;
}

TEST_CASE_METHOD(resource_fixture, "a request for several GPUs gets only whole cards, and waits for them") {
  const v1::Worker worker = register_worker(with_lone_slices("[MIG-a,A,MIG-b,B,MIG-c]")).worker();
  const auto first = ask({{"gpus", "1.5"}});
  const auto second = ask({{"gpus", "2"}});
  const auto single = ask({{"gpus", "1"}});
  REQUIRE(fill(worker) == task_ids{first, single});
  CHECK(items(first) == "AB");
  CHECK(items(single) == "MIG-a");
  restart();
  CHECK(fill(worker).empty());
  complete(worker, first, 1);
  REQUIRE(fill(worker) == task_ids{second});
  CHECK(items(second) == "AB");
}

TEST_CASE_METHOD(resource_fixture, "a worker with too few cards leaves the task to another, and reserves nothing") {
  const v1::Worker sliced = register_worker(with_lone_slices("[A,MIG-a]")).worker();
  const auto pair = ask({{"gpus", "2"}});
  now += 3'600'000;
  const auto whole_pool = ask({{"gpus", "all"}});
  REQUIRE(fill(sliced, /*prefetch=*/4) == task_ids{whole_pool});
  CHECK(items(whole_pool) == "AMIG-a");
  restart();
  CHECK(fill(offering({{"gpus", "[MIG-x,MIG-y]"}}, "without the feature")) == task_ids{pair});
}

TEST_CASE_METHOD(resource_fixture, "a reservation ends when its worker comes back with too few cards") {
  v1::Worker worker = offering({{"gpus", "[MIG-a,MIG-b,MIG-c]"}}, "sliced");
  ask({{"gpus", "1"}});
  REQUIRE(fill(worker).size() == 1);
  ask({{"gpus", "3"}});
  now += 3'600'000;
  const auto overtaking = ask({{"gpus", "1"}});
  REQUIRE(fill(worker).empty());
  worker = register_worker(with_lone_slices("[MIG-a,MIG-b,MIG-c]")).worker();
  restart();
  const task_ids started = fill(worker);
  CHECK(std::ranges::count(started, overtaking) == 1);
}

}  // namespace
}  // namespace hive::core
