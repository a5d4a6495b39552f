// A workflow of the typed C++ SDK, while its cluster loses the leader and a worker process.
#include <atomic>
#include <filesystem>
#include <iostream>
#include <string>

#include <catch2/catch.hpp>

#include "client/hive.hpp"
#include "tests/integration/cluster/cluster_fixture.hpp"

namespace typed_workflow {
namespace {

using Catch::Contains;

struct purchase {
  std::string item;
};
struct parcel {
  std::string item;
  std::string address;
};

constexpr hive::workflow<std::string(purchase)> order{"shop.order"};
constexpr hive::task<std::string(parcel)> ship{"shop.ship"};
constexpr std::chrono::seconds patience{120};

/// Prints an effect, and returns the worker's name. The first worker hangs while it packs a lamp or ships a book.
std::string act(const std::string& worker, const std::string& effect) {
  std::cout << "[" + effect + "]\n" << std::flush;
  if (worker == "first" && (effect == "pack lamp" || effect == "ship book")) std::atomic<bool>{}.wait(false);
  return worker;
}

void serve(const std::string& worker) {
  hive::app app{"shop", {.worker_name = worker, .slots = 4}};
  app.on(ship, [&](const parcel& sent) {
    act(worker, "ship " + sent.item);
    if (sent.address == "Atlantis") throw hive::failure{"no courier"};
    return sent.address;
  });
  app.on(order, [&](hive::context& ctx, const purchase& bought) {
    return ctx.with_undo([&](hive::undo& undo) {
      undo.add("refund", act, std::cref(worker), "refund " + bought.item);
      const auto charger = ctx.step("charge", act, std::cref(worker), "charge " + bought.item);
      const auto address = ctx.signal<std::string>("address");
      const auto packer = ctx.step("pack", act, std::cref(worker), "pack " + bought.item);
      return charger + " " + packer + " " + ctx.call(ship, {bought.item, address});
    });
  });
  app.work();
}

// The test below runs these two as processes of their own.
TEST_CASE("the first typed worker", "[.]") { serve("first"); }
TEST_CASE("the second typed worker", "[.]") { serve("second"); }

TEST_CASE("typed workflows survive kill -9 of the leader and of their worker, in a step, a child and a wait") {
  hive::test::cluster members(3);
  const auto start_worker = [&](const std::string& name) {
    return hive::test::process{{std::filesystem::read_symlink("/proc/self/exe"), "the " + name + " typed worker"},
                               members.folder() / (name + ".log"),
                               {"HIVE_ENDPOINT=" + members.endpoints()}};
  };
  hive::test::process first = start_worker("first");
  hive::app caller{"caller", {.endpoint = members.endpoints(), .ignores_environment = true}};
  const auto in_wait = caller.submit(order, {"vase"});
  const auto in_step = caller.submit(order, {"lamp"});
  const auto in_child = caller.submit(order, {"book"});
  in_step.signal("address", "Oslo");
  in_child.signal("address", "Atlantis");
  const auto connection = members.connect();
  const auto has_got_there = [&] {
    const auto waiting = connection->get_task(*hive::parse_task_id(in_wait.id()));
    return waiting && waiting->status().state() == hive::v1::TASK_STATE_BLOCKED &&
           (Contains("[charge vase]") && Contains("[pack lamp]") && Contains("[ship book]")).match(first.output());
  };
  REQUIRE(hive::test::eventually(has_got_there, patience));

  members.kill(members.wait_leader());
  first.kill();
  const hive::test::process second = start_worker("second");
  in_wait.signal("address", "Bergen");

  CHECK(in_wait.result(patience) == "first second Bergen");
  CHECK(in_step.result(patience) == "first second Oslo");
  CHECK_THROWS_WITH(in_child.result(patience), Contains("no courier"));
  CHECK_THAT(second.output(), Contains("[refund book]") && !Contains("[refund lamp]") && !Contains("[refund vase]"));
  CHECK_THAT(second.output(), !Contains("[charge") && !Contains("[pack book]"));
}

}  // namespace
}  // namespace typed_workflow
