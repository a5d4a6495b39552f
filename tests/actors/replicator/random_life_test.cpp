// Random lives of three members with the real rules and stores, in virtual time: rules that throw, and a level that is
// raised, between restarts and partitions. (tests/replication has far more lives, of the driver alone.)
#include <cstdlib>

#include "core/machine/rules_level.hpp"
#include "tests/actors/replicator/cluster_fixture.hpp"
#include "tests/core/model/random_source.hpp"

using namespace hive;
using namespace hive::test;
using std::chrono::milliseconds;

namespace {

struct random_life : cluster_fixture {
  explicit random_life(std::uint64_t seed) : random(seed) {
    for (std::uint64_t id = 1; id <= 3; ++id) members[id].rules_level_max = core::digest_level;
    found(3);
    await_leader();
  }

  void act() {
    const std::uint64_t id = 1 + random.below(3);
    switch (random.below(8)) {
      case 0:
        return upgrade(id);
      case 1:
        stop(id);
        return start(id);
      case 2:
        return cut(id, id % 3 + 1);
      case 3:
        heal();
        return advance(milliseconds(random.below(2'000)));
      default:
        for (const std::uint64_t leader : leaders()) create_around_poison(leader);
    }
  }

  void upgrade(std::uint64_t id) {
    stop(id);
    members[id].rules_level_max = core::rules_level_max;
    start(id);
  }

  void create_around_poison(std::uint64_t id) {
    v1::CreateTasksRequest request;
    for (const std::string& title : {std::to_string(++titles), std::string{"poison"}, std::to_string(++titles)}) {
      auto& spec = *request.add_specs();
      spec.set_type("noop");
      spec.set_title(title);
    }
    const auto made = call<v1::CreateTasksResponse>(tasks(id), request);
    if (!made) return;
    CHECK(made->items(1).status().code() == v1::ERROR_CODE_INTERNAL);
    for (const int i : {0, 2}) CHECK(acknowledged.emplace(made->items(i).task_id(), request.specs(i).title()).second);
  }

  void check_end() {
    heal();
    for (std::uint64_t id = 1; id <= 3; ++id) upgrade(id);
    create_around_poison(await_leader());
    advance(milliseconds(1'000));
    CHECK_FALSE(acknowledged.empty());
    for (const auto& [task, title] : acknowledged) CHECK(get(1, task).value().spec().title() == title);
    CHECK(status(1).rules_level() == core::rules_level_max);
    check_same_state();  // the digest is a row of it
  }

  random_source random;
  std::map<std::uint64_t, std::string> acknowledged;
  int titles = 0;
};

}  // namespace

TEST_CASE("members agree after rules that threw and a level that was raised, whatever came between") {
  const char* const asked = std::getenv("HIVE_PROPERTY_SEQUENCES");
  const std::uint64_t count = asked != nullptr ? std::strtoull(asked, nullptr, 10) : 20;
  for (std::uint64_t seed = 1; seed <= count; ++seed) {
    CAPTURE(seed);
    random_life life(seed);
    for (int i = 0; i < 40; ++i) life.act();
    life.check_end();
  }
}
