// Which failures are alike, and what can be asked about them.
#include "core/listing/error_groups.hpp"

#include <catch2/catch.hpp>

#include "core/listing/error_origin.hpp"
#include "core/machine/commands.hpp"
#include "core/queries/queries.hpp"
#include "tests/core/machine/machine_fixture.hpp"
#include "tests/core/plans/plan_fixture.hpp"

using namespace hive;
using namespace hive::core;
using Catch::Contains;

namespace {

/// A task that has failed with this message.
std::uint64_t failed(machine_fixture& hive, const v1::Worker& worker, const std::string& message,
                     const std::string& type = "analysis") {
  const auto id = hive.created(machine_fixture::spec(type));
  REQUIRE(hive.leased(worker) == std::vector{id});
  auto said = machine_fixture::report(id, 1);
  said.mutable_failed()->set_message(message);
  REQUIRE(is_ok(hive.say(worker, said).status()));
  return id;
}

v1::ListTasksResponse listed(const machine_fixture& hive, const v1::ListTasksRequest& request) {
  auto answer = list_tasks(hive.tables, request, hive.now);
  REQUIRE(answer);
  return *std::move(answer);
}

}  // namespace

TEST_CASE("messages are alike but for words with digits in them") {
  const auto [left, right] = GENERATE(Catch::Generators::table<std::string, std::string>({
      {"row 17 has no price", "row 4711 has no price"},
      {"no file /tmp/a81f-33/x", "no file /tmp/b2/x"},
      {"no column 'price' in it", "no column 'name' in it"},
      {"cannot open \"a b.txt\"", "cannot open \"c\""},
      {"GET https://shop/items/a: refused", "GET https://shop/carts/b: refused"},
      {"at 12:03:05.117: timed out", "at 9:00:00.2: timed out"},
      {"user é1 is unknown", "user ü22 is unknown"},
  }));
  CHECK(views::error_pattern(left) == views::error_pattern(right));
}

TEST_CASE("the pattern of a long message without a blank is found in one pass") {
  const std::string line(4'000'000, '-');  // in two nested passes this takes an hour
  CHECK(views::error_pattern(line) == line);
}

TEST_CASE("messages differ by their words, and by numbers that say what went wrong") {
  const auto [left, right] = GENERATE(Catch::Generators::table<std::string, std::string>({
      {"no such file", "no such folder"},
      {"can't read what isn't there", "can't write what isn't there"},
      {"this and/or that", "this and/or nothing"},
      {"exit code 3", "exit code 137"},
      {"HTTP 502 from shop", "http 404 from shop"},
      {"ended by signal 9", "ended by signal 15"},
      {"status=500", "status=503"},
  }));
  CHECK(views::error_pattern(left) != views::error_pattern(right));
}

TEST_CASE("failed tasks are grouped, the largest group first, with its newest task") {
  machine_fixture hive;
  const auto worker = hive.registered();
  const auto alone = failed(hive, worker, "no such file");
  hive.now += 1'000;
  std::uint64_t newest = 0;
  for (int row = 10; row < 15; ++row) newest = failed(hive, worker, "row " + std::to_string(row) + " is bad");
  const auto other = failed(hive, worker, "row 15 is bad", "import");
  hive.complete(worker, hive.created());
  v1::ListTasksRequest request;
  request.set_with_error_groups(true);
  request.set_limit(1);
  const auto answer = listed(hive, request);
  REQUIRE(answer.error_groups_size() == 3);
  const v1::ErrorGroup& first = answer.error_groups(0);
  CHECK(first.count() == 5);
  CHECK(first.type() == "analysis");
  CHECK(first.message() == "row 14 is bad");
  CHECK(first.task_id() == newest);
  CHECK(first.last_unix_ms() == hive.now);
  CHECK(answer.tasks_size() == 1);
  CHECK_FALSE(answer.are_error_groups_partial());

  // Its id finds the same tasks again, and counts them.
  v1::ListTasksRequest own;
  own.set_error_group(first.id());
  own.set_with_counts(true);
  own.set_limit(2);
  const auto page = listed(hive, own);
  CHECK(page.counts().total() == 5);
  own.set_page_token(page.next_page_token());
  CHECK(listed(hive, own).tasks_size() == 2);
  own.clear_page_token();
  for (const auto& group : answer.error_groups()) {
    own.set_error_group(group.id());
    const auto found = listed(hive, own);
    if (group.count() == 1) CHECK((found.tasks(0).id() == alone || found.tasks(0).id() == other));
  }
  own.set_error_group("17");
  const auto refused = list_tasks(hive.tables, own, hive.now);
  REQUIRE_FALSE(refused);
  CHECK(refused.failure().field == "error_group");
}

TEST_CASE("a plan that failed with its step is no error of its own, unless plans are asked for") {
  plan_fixture on;
  on.create(plan_fixture::document({{"a"}, {"b", {"a"}}}));
  on.lease();
  on.fail("a");
  v1::ListTasksRequest request;
  request.set_with_error_groups(true);
  const auto all = list_tasks(on.tables, request, on.now);
  REQUIRE(all);
  REQUIRE(all->error_groups_size() == 1);
  CHECK(all->error_groups(0).task_id() == on.ids.at("a"));
  request.set_type("plan");
  const auto plans = list_tasks(on.tables, request, on.now);
  REQUIRE(plans);
  REQUIRE(plans->error_groups_size() == 1);
  CHECK(plans->error_groups(0).task_id() == on.plan);
}

TEST_CASE("a bulk change takes the tasks of an error group") {
  machine_fixture hive;
  const auto worker = hive.registered();
  const auto bad = failed(hive, worker, "row 1 is bad");
  const auto lost = failed(hive, worker, "no such file");
  v1::ListTasksRequest request;
  request.set_with_error_groups(true);
  const auto groups = listed(hive, request);
  v1::Command command;
  v1::BulkChange& change = *command.mutable_start_bulk_change()->mutable_change();
  change.set_action(v1::BulkChange::ACTION_RETRY);
  for (const auto& group : groups.error_groups()) {
    if (group.task_id() == bad) change.mutable_filter()->set_error_group(group.id());
  }
  REQUIRE(is_ok(hive.apply(command).status()));
  REQUIRE(is_ok(hive.tick().status()));
  CHECK(hive.status(bad).state() == v1::TASK_STATE_QUEUED);
  CHECK(hive.status(lost).state() == v1::TASK_STATE_FAILED);
}

TEST_CASE("an error's origin has its calls, without what a deployment changes") {
  CHECK(views::error_origin("Traceback (most recent call last):\n"
                            "  File \"/srv/v7/shop.py\", line 12, in sync\n"
                            "    return load(row)\n"
                            "           ^^^^^^^^^\n"
                            "  File \"/srv/v7/compiled.py\", line 3, in load\n"
                            "  File \"/srv/v7/compiled.py\", line 3, in load\n"
                            "KeyError: 'email'\n") == "shop.py, in sync: return load(row)\ncompiled.py, in load: \n");
  CHECK(views::error_origin("TypeError: no price\n"
                            "    at total (file:///srv/v7/cart.js:4:9)\n"
                            "    at process.processTicksAndRejections (node:internal/process/task_queues:95:5)\n"
                            "    at async Promise.all (index 3)\n"
                            "    at file:///srv/v7/shop.js:20:3 {\n") == "at total cart.js:4\nshop.js\n");
  CHECK(views::error_origin("at 12:30:05\n  at \n  File \"\n   \n |").empty());
}

TEST_CASE("the middle of a long traceback is no part of an error's origin") {
  const auto origin_without = [](int cut) {
    std::string text;
    for (int call = 0; call < 30; ++call)
      text += call == cut ? "[...]\n" : "  File \"/a.py\", line 1, in f" + std::to_string(call) + "\n";
    return views::error_origin(text);
  };
  CHECK(origin_without(14) == origin_without(15));
  CHECK(origin_without(28) != origin_without(29));
}

TEST_CASE("equal messages from two origins are two error groups") {
  machine_fixture hive;
  const auto worker = hive.registered();
  for (const std::string source : {"row['email']", "row['vat_id']", "row['email']"}) {
    auto said = machine_fixture::report(hive.created(), 1);
    REQUIRE(hive.leased(worker).size() == 1);
    said.mutable_failed()->set_message("KeyError");
    said.mutable_failed()->mutable_error()->set_traceback("  File \"/shop.py\", line 1, in sync\n    " + source);
    REQUIRE(is_ok(hive.say(worker, said).status()));
  }
  v1::ListTasksRequest request;
  request.set_with_error_groups(true);
  const auto groups = listed(hive, request).error_groups();
  REQUIRE(groups.size() == 2);
  request.set_error_group(groups[0].id());
  CHECK(listed(hive, request).tasks_size() == 2);
}
