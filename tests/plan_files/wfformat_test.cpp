#include <cmath>
#include <cstdlib>
#include <filesystem>
#include <fstream>
#include <set>

#include <catch2/catch.hpp>
#include <nlohmann/json.hpp>

#include "plan_files/plan_files.hpp"
#include "tests/skip.hpp"

using namespace hive;
using nlohmann::json;

namespace {

json task(const std::string& id, const json& parents, const json& children) {
  return {{"id", id}, {"name", id}, {"parents", parents}, {"children", children}};
}

json two_tasks() {
  return {{"name", "w"},
          {"schemaVersion", "1.5"},
          {"workflow",
           {{"specification", {{"tasks", {task("a", json::array(), {"b"}), task("b", {"a"}, json::array())}}}},
            {"execution",
             {{"tasks", {{{"id", "a"}, {"runtimeInSeconds", 12}}, {{"id", "b"}, {"runtimeInSeconds", 0.5}}}}}}}}};
}

std::string refusal_of(const json& instance) {
  const auto plan = plan_files::read_wfformat(instance.dump(), "w.json", {});
  if (plan) return "accepted";
  CHECK(plan.failure().code == errc::invalid_argument);
  return plan.failure().message;
}

}  // namespace

TEST_CASE("a workflow instance becomes steps that sleep the recorded time times the scale") {
  const auto plan = plan_files::read_wfformat(two_tasks().dump(), "w.json", {0.001});
  REQUIRE(plan.has_value());
  REQUIRE(plan->size() == 2);
  const v1::PlanDocument& head = plan->head();
  CHECK(head.name() == "w");
  CHECK((head.is_strict() && head.has_guarded_steps() && head.has_hermetic_cache() && head.has_guarded_inputs()));
  CHECK(plan->step(0).task().payload() == R"({"argv":["sleep","0.012000"]})");
  CHECK(plan->step(0).task().type() == "process");
  CHECK(plan->step(1).needs(0) == "a");
}

TEST_CASE("an edge that is listed twice counts once") {
  json instance = two_tasks();
  instance["workflow"]["specification"]["tasks"][1]["parents"] = {"a", "a"};
  const auto plan = plan_files::read_wfformat(instance.dump(), "w.json", {});
  REQUIRE(plan.has_value());
  CHECK(plan->step(1).needs_size() == 1);
}

TEST_CASE("an instance of format 1.4 names tasks by name, and tells an edge at one of its ends") {
  const auto task_14 = [](const std::string& name, const std::string& id, const json& parents, const json& children) {
    json one{
        {"name", name}, {"type", "compute"}, {"runtimeInSeconds", 2}, {"parents", parents}, {"children", children}};
    if (!id.empty()) one["id"] = id;
    return one;
  };
  const json instance = {{"name", "old"},
                         {"schemaVersion", "1.4"},
                         {"workflow",
                          {{"makespanInSeconds", 6},
                           {"tasks",
                            {task_14("split_ID0000001", "ID0000001", json::array(), json::array()),
                             task_14("work", "ID0000002", {"split_ID0000001"}, {"merge"}),
                             task_14("merge", "", {"ID0000002", "work"}, json::array())}}}}};
  const auto plan = plan_files::read_wfformat(instance.dump(), "w.json", {0.5});
  if (!plan) FAIL(plan.failure().message);
  REQUIRE(plan->size() == 3);
  CHECK(plan->name(0) == "split_ID0000001");
  CHECK(plan->name(1) == "work_ID0000002");
  CHECK(plan->name(2) == "merge");
  CHECK(plan->step(1).task().title() == "work");
  CHECK(plan->step(1).task().payload() == R"({"argv":["sleep","1.000000"]})");
  REQUIRE(plan->step(1).needs_size() == 1);
  CHECK(plan->step(1).needs(0) == "split_ID0000001");
  REQUIRE(plan->step(2).needs_size() == 1);
  CHECK(plan->step(2).needs(0) == "work_ID0000002");

  json broken = instance;
  broken["workflow"]["tasks"][1]["parents"][0] = "nobody";
  CHECK(refusal_of(broken) == "w.json: workflow.tasks[1].parents: there is no task 'nobody'");
  broken = instance;
  broken["workflow"]["tasks"][2]["name"] = "split_ID0000001";
  CHECK(refusal_of(broken) == "w.json: workflow.tasks[2].name: 'split_ID0000001' is already used by workflow.tasks[0]");
}

TEST_CASE("names of an instance are cut between characters, and text that is not UTF-8 is refused with its line") {
  json instance = two_tasks();
  std::string letters;
  for (int i = 0; i < 200; ++i) letters += "\xC3\xA4";
  instance["name"] = "a" + letters;
  instance["workflow"]["specification"]["tasks"][0]["name"] = "a" + letters;
  const auto plan = plan_files::read_wfformat(instance.dump(), "w.json", {});
  if (!plan) FAIL(plan.failure().message);
  CHECK(plan->head().name() == ("a" + letters).substr(0, 127));
  CHECK(plan->step(0).task().title() == ("a" + letters).substr(0, 255));
  CHECK(plan_files::read_wfformat("{\n\"name\": \"\xE4\"}\n", "w.json", {}).failure().message ==
        "w.json:2: is not valid UTF-8");
}

TEST_CASE("malformed workflow instances are refused by path") {
  const json good = two_tasks();
  const auto broken = [&](const std::string& pointer, const json& value) {
    json instance = good;
    instance[json::json_pointer{pointer}] = value;
    return refusal_of(instance);
  };
  const std::string tasks = "/workflow/specification/tasks";
  CHECK(refusal_of(json::array()) == "w.json: schemaVersion: is missing");
  CHECK(broken("/schemaVersion", "1.3") == "w.json: schemaVersion: must be 1.4, 1.5 or 1.6, not '1.3'");
  CHECK(broken("/workflow", 5) == "w.json: workflow: must be object, not number");
  CHECK(broken("/workflow/specification", nullptr) == "w.json: workflow.specification: must be object, not null");
  CHECK(broken(tasks, json::array()) == "w.json: workflow.specification.tasks: must not be empty");
  CHECK(broken(tasks + "/0/id", 5) == "w.json: workflow.specification.tasks[0].id: must be string, not number");
  CHECK(broken(tasks + "/1/id", "a") ==
        "w.json: workflow.specification.tasks[1].id: 'a' is already used by workflow.specification.tasks[0]");
  CHECK(broken(tasks + "/1/parents", {"z"}) ==
        "w.json: workflow.specification.tasks[0].children: 'b' is a child, but does not list 'a' as its parent");
  CHECK(broken(tasks + "/0/children", {"z"}) ==
        "w.json: workflow.specification.tasks[0].children: there is no task 'z'");
  CHECK(broken(tasks + "/0/children", json::array()) ==
        "w.json: workflow.specification.tasks[1].parents: 'a' is a parent, but does not list 'b' as its child");
  CHECK(broken(tasks + "/0/children/0", 1) ==
        "w.json: workflow.specification.tasks[0].children[0]: must be string, not number");
  CHECK(broken("/workflow/execution/tasks/1/id", "z") ==
        "w.json: workflow.execution.tasks[1].id: there is no task 'z'");
  CHECK(broken("/workflow/execution/tasks/1/id", "a") == "w.json: workflow.execution.tasks[1].id: 'a' is listed twice");
  CHECK(broken("/workflow/execution/tasks", json::array()) ==
        "w.json: workflow.execution.tasks: has no run time for 'a'");
  CHECK(broken("/workflow/execution/tasks/1/runtimeInSeconds", -1) ==
        "w.json: workflow.execution.tasks[1].runtimeInSeconds: must be from 0 to 31536000");
  CHECK(broken("/workflow/execution/tasks/1/runtimeInSeconds", "1") ==
        "w.json: workflow.execution.tasks[1].runtimeInSeconds: must be number, not string");

  json cycle = good;
  cycle["workflow"]["specification"]["tasks"] = {task("a", {"b"}, {"b"}), task("b", {"a"}, {"a"})};
  CHECK(refusal_of(cycle) == "w.json: workflow.specification.tasks[0]: the needs form a cycle: a -> b -> a");

  const auto text = plan_files::read_wfformat("{\n\"a\": }\n", "w.json", {});
  CHECK(text.failure().message == "w.json:2: is not valid JSON: expected a value at line 2, column 6");
  CHECK_FALSE(plan_files::read_wfformat(good.dump(), "w.json", {-1}).has_value());
  CHECK_FALSE(plan_files::read_wfformat(good.dump(), "w.json", {std::nan("")}).has_value());
}

TEST_CASE("every real workflow instance converts with its step and edge counts") {
  const auto folder = hive::test::test_data_or_skip("wfinstances");
  if (!folder) return;
  int files = 0;
  for (const auto& entry : std::filesystem::directory_iterator{*folder}) {
    if (entry.path().extension() != ".json") continue;
    INFO(entry.path());
    std::ifstream file{entry.path()};
    const json instance = json::parse(file);
    std::set<std::string> ids;
    std::set<std::pair<std::string, std::string>> edges;
    for (const json& recorded : instance["workflow"]["specification"]["tasks"]) {
      ids.insert(recorded["id"].get<std::string>());
      for (const json& parent : recorded["parents"])
        edges.emplace(parent.get<std::string>(), recorded["id"].get<std::string>());
    }

    const auto plan = plan_files::read_wfformat_file(entry.path().string(), {0.001});
    if (!plan) FAIL(plan.failure().message);
    std::set<std::string> names;
    std::set<std::pair<std::string, std::string>> needs;
    for (std::size_t i = 0; i < plan->size(); ++i) {
      const auto step = plan->step(i);
      names.insert(step.name());
      for (const auto& need : step.needs()) needs.emplace(need, step.name());
    }
    CHECK(static_cast<std::size_t>(plan->size()) == ids.size());
    CHECK(names == ids);
    CHECK(needs == edges);
    ++files;
  }
  CHECK(files == 6);
}
