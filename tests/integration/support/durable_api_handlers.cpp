#include <chrono>
#include <exception>
#include <filesystem>
#include <future>
#include <string>
#include <thread>
#include <vector>

#include "tests/integration/support/durable_handlers.hpp"

namespace hive::test {
namespace {

std::string json_list(const std::vector<std::string>& values) {
  std::string text;
  for (const std::string& value : values) text += (text.empty() ? "" : ",") + value;
  return "[" + text + "]";
}

std::string json_word(const std::string& word) { return "\"" + word + "\""; }

/// The payload is the path of a file, with which the test steers the function.
bool is_flag_set(const task_context& task) {
  return std::filesystem::exists(task.payload().substr(1, task.payload().size() - 2));
}

void say(task_context& task, const std::string& line) { task.log(v1::TaskLogChunk::STREAM_STDOUT, line + "\n"); }

task_outcome calling(task_context& task) {
  v1::DefinitionCall greet;
  greet.set_name("greet");
  const std::string newest = task.call(greet);
  greet.set_version(1);
  greet.set_arguments(R"({"who":"you"})");
  v1::TaskSpec array;
  array.set_type("noop");
  array.mutable_fan_out()->set_range_first(1);
  array.mutable_fan_out()->set_range_last(3);
  v1::PlanDocument plan;
  plan.add_steps()->set_name("echo");
  plan.mutable_steps(0)->mutable_task()->set_type("noop");
  plan.mutable_steps(0)->mutable_task()->set_payload("7");
  plan.set_result("steps.echo.json");
  auto values = task.all({task.start(greet), task.start(array), task.start(plan)});
  values.push_back(newest);
  task.start("nobody", "", {true});
  greet.set_name("unknown");
  try {
    task.call(greet);
  } catch (const durable::call_failed& failure) {
    values.push_back(json_word(failure.entry()));
  }
  return json_list(values);
}

/// Counts the leaves of a binary tree of calls.
task_outcome tree(task_context& task) {
  const int depth = std::stoi(task.payload());
  if (depth == 0) return "1";
  const std::string below = std::to_string(depth - 1);
  const auto halves = task.all({task.start("tree", below), task.start("tree", below)});
  return std::to_string(std::stoi(halves[0]) + std::stoi(halves[1]));
}

task_outcome narrating(task_context& task) {
  say(task, "start");
  for (int i = 0; i < 3; ++i) say(task, "got " + task.signal("line").value_or(""));
  return "null";
}

/// Its journal has several pages.
task_outcome paged(task_context& task) {
  std::size_t bytes = 0;
  for (const char letter : {'a', 'b', 'c', 'd'})
    bytes += task.step("page", [letter] { return json_word(std::string(200'000, letter)); }).size();
  task.signal("go");
  return std::to_string(bytes);
}

/// The flag stands for a deployment that has replaced one step with another.
task_outcome evolving(task_context& task) {
  const bool is_new = is_flag_set(task);
  if (task.spec().title() == "strict") task.fail_on_change();
  const bool has_changed = is_new && task.changed("v2");
  task.step(is_new ? "added" : "removed", [] {});
  task.signal("go");
  return has_changed ? "true" : "false";
}

/// The flag stands for a deployment that has added a child before a recorded one of the same type.
task_outcome paying(task_context& task) {
  task.fail_on_change();
  std::vector<durable::handle> payments;
  if (is_flag_set(task)) payments.push_back(task.start("noop", json_word("tax")));
  payments.push_back(task.start("noop", json_word("customer")));
  const auto paid = task.all(payments);
  task.signal("go");
  return json_list(paid);
}

/// The payload is a JSON list of the two threads' step names, each one letter long.
task_outcome threaded(task_context& task) {
  const auto branch = [&task](char name) { return task.step(std::string{name}, [name] { return json_word({name}); }); };
  const std::string own = branch(task.payload().at(task.payload().find('"') + 1));
  auto other = std::async(std::launch::async, branch, task.payload().at(task.payload().rfind('"') - 1));
  return json_list({own, other.get()});
}

task_outcome swallowing(task_context& task) {
  try {
    return task.signal("go").value_or("");
  } catch (const std::exception&) {
    return json_word("caught as an exception");
  } catch (...) {
    return json_word("swallowed");
  }
}

/// Its first step lasts until the flag is set.
task_outcome relaying(task_context& task) {
  const auto attempt = [&task] { return std::to_string(task.attempt().value); };
  const std::string first = task.step("first", [&] {
    say(task, "in the first step");
    while (!is_flag_set(task))
      std::this_thread::sleep_for(std::chrono::milliseconds{5});  // sleep-allowed: polls for a file
    return attempt();
  });
  const auto key = [&task] { return json_word(task.step_key()); };
  return json_list({first, task.step("second", attempt), task.step("second", key), key()});
}

}  // namespace

void add_durable_api_handlers(worker& to) {
  to.on("calling", calling).on("tree", tree).on("narrating", narrating).on("paged", paged).on("evolving", evolving);
  to.on("threaded", threaded).on("swallowing", swallowing).on("relaying", relaying).on("paying", paying);
  to.on("nesting", [](task_context& task) { return task.step("outer", [&] { return task.call("noop"); }); });
  to.on("unstorable", [](task_context& task) { return task.step("text", [] { return std::string{"no JSON"}; }); });
  to.on("misnamed", [](task_context& task) { return task.step("a#1", [] { return std::string{"1"}; }); });
}

}  // namespace hive::test
