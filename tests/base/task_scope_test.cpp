#include "base/task_scope.hpp"

#include <algorithm>
#include <iterator>
#include <random>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include <catch2/catch.hpp>

using namespace hive;

namespace {

using name_list = std::vector<std::string>;
using task_set = std::set<std::pair<std::string, std::string>>;

const name_list patterns{"*", "a", "a*", "ab", "ab*", "b", "proc*", "process", "process*", "default"};
/// For each pattern, a name that no narrower pattern matches.
const name_list names{"z", "a", "az", "ab", "abz", "b", "procz", "process", "processz", "default"};

v1::TaskScope scope_of(const name_list& types, const name_list& queues) {
  auto scope = make_scope(types, queues);
  REQUIRE(scope);
  return std::move(*scope);
}

v1::TaskScope random_scope(std::mt19937& random) {
  name_list types(random() % 4);
  name_list queues(random() % 4);
  for (name_list* list : {&types, &queues}) {
    for (std::string& one : *list) one = patterns[random() % patterns.size()];
  }
  return scope_of(types, queues);
}

bool model_matches(const google::protobuf::RepeatedPtrField<std::string>& list, const std::string& name) {
  std::set<std::string> spellings{name};
  for (std::size_t size = 0; size <= name.size(); ++size) spellings.insert(name.substr(0, size) + "*");
  return list.empty() || std::ranges::any_of(list, [&](const std::string& one) { return spellings.contains(one); });
}

/// The scope's tasks among `names`, found without the code under test.
task_set model_of(const v1::TaskScope& scope) {
  task_set tasks;
  for (const std::string& type : names) {
    const bool has_type =
        type == "process" ? std::ranges::count(scope.task_types(), type) > 0 : model_matches(scope.task_types(), type);
    for (const std::string& queue : names) {
      if (has_type && model_matches(scope.queues(), queue)) tasks.emplace(type, queue);
    }
  }
  return tasks;
}

task_set covered_by(const v1::TaskScope& scope) {
  task_set tasks;
  for (const std::string& type : names) {
    for (const std::string& queue : names) {
      if (covers(scope, type, queue)) tasks.emplace(type, queue);
    }
  }
  return tasks;
}

std::string refused_field(const name_list& types, const name_list& queues) {
  const auto scope = make_scope(types, queues);
  REQUIRE_FALSE(scope);
  CHECK(scope.failure().code == errc::invalid_argument);
  return scope.failure().field;
}

name_list distinct_names(int count, std::size_t bytes) {
  name_list made;
  for (int i = 0; i < count; ++i) made.emplace_back(std::to_string(i)).resize(bytes, 'n');
  return made;
}

}  // namespace

TEST_CASE("covers, includes and intersect agree with the sets of tasks that scopes stand for") {
  const auto seed = GENERATE(1U, 2U, 3U);
  std::mt19937 random(seed);
  for (int round = 0; round < 500; ++round) {
    const v1::TaskScope left = random_scope(random);
    const v1::TaskScope right = random_scope(random);
    CAPTURE(seed, describe_scope(left), describe_scope(right));
    const task_set of_left = model_of(left);
    const task_set of_right = model_of(right);
    REQUIRE(covered_by(left) == of_left);
    REQUIRE(includes(left, right) == std::ranges::includes(of_left, of_right));

    task_set shared;
    std::ranges::set_intersection(of_left, of_right, std::inserter(shared, shared.end()));
    const auto both = intersect(left, right);
    REQUIRE(both.has_value() == !shared.empty());
    if (both) REQUIRE(model_of(*both) == shared);
  }
}

TEST_CASE("a task without a queue is in the queue default") {
  CHECK(covers_queue(scope_of({}, {"default"}), ""));
  CHECK(covers_queue(scope_of({}, {"def*"}), ""));
  CHECK_FALSE(covers_queue(scope_of({}, {"night"}), ""));
}

TEST_CASE("a scope with a malformed name or too many names is refused for that list") {
  for (const std::string name : {"", "*a", "a*b", "a**", "a\n", "\xff"}) {
    CAPTURE(name);
    CHECK(refused_field({name}, {"q"}) == "task_types");
    CHECK(refused_field({"t"}, {name}) == "queues");
  }
  CHECK(make_scope(distinct_names(64, 16), distinct_names(64, 16)));
  CHECK(make_scope(distinct_names(16, 128), {}));
  CHECK(refused_field(distinct_names(65, 3), {}) == "task_types");
  CHECK(refused_field({}, distinct_names(1, 129)) == "queues");
  CHECK(refused_field(distinct_names(16, 128), {"q"}) == "task_types");
}
