#include "apps/executor/resources/gpu_assignment.hpp"

#include <catch2/catch.hpp>

namespace hive::executor {

TEST_CASE("a worker refuses a slice beside another GPU") {
  const auto refuses = [](std::initializer_list<const char*> items, const char* asked, gpu_options options = {}) {
    v1::ResourceGrant grant;
    v1::ResourceShare& share = *grant.add_shares();
    share.set_name("gpus");
    for (const char* const item : items) share.add_items(item);
    v1::TaskSpec task;
    v1::Label& request = *task.add_resources();
    request.set_key("gpus");
    request.set_value(asked);
    return gpu_assignment::create({}, "[GPU-a,GPU-b,MIG-c]", options)->find_refusal(grant, task).has_value();
  };
  CHECK(refuses({"GPU-a", "MIG-c"}, "2"));
  CHECK_FALSE(refuses({"GPU-a", "MIG-c"}, "2", {.combines_mig_slices = true}));
  CHECK_FALSE(refuses({"GPU-a", "GPU-b"}, "2"));
  CHECK_FALSE(refuses({"MIG-c"}, "1"));
  CHECK_FALSE(refuses({"GPU-a", "GPU-b", "MIG-c"}, "all"));
}

}  // namespace hive::executor
