#include <catch2/catch.hpp>

#include "tests/core/resources/resource_fixture.hpp"

namespace hive::core {

TEST_CASE("pools that a leader of release 1.0.0 passes on have no effect at its rules level") {
  machine_fixture old{level_19};
  v1::WorkerSpec offered = resource_fixture::with_pools({{"cpus", "2"}});
  offered.set_grants_max(1'000'000);
  const v1::Outcome first = old.register_worker(offered);
  REQUIRE(is_ok(first.status()));
  CHECK(first.worker().spec().resources_size() == 1);
  // A newer leader removes them, and every member must then store the spec as it is.
  offered.clear_resources();
  offered.clear_grants_max();
  CHECK(old.register_worker(offered).worker().spec().SerializeAsString() == offered.SerializeAsString());
}

}  // namespace hive::core
