// Lists that are narrowed down by text and time, and what they count.
#include "core/listing/list_filter.hpp"

#include "core/queries/queries.hpp"
#include "tests/core/plans/plan_scenario.hpp"

using namespace hive;
using namespace hive::core;

namespace {

constexpr std::int64_t minute = 60'000;

v1::ListTasksResponse list(const machine_fixture& fixture, const v1::ListTasksRequest& request) {
  auto page = list_tasks(fixture.tables, request, fixture.now);
  REQUIRE(page);
  return std::move(*page);
}

std::vector<std::uint64_t> ids_of(const v1::ListTasksResponse& page) {
  std::vector<std::uint64_t> ids;
  for (const auto& task : page.tasks()) ids.push_back(task.id());
  return ids;
}

/// One task a minute, each done 10 s later.
std::vector<std::uint64_t> create_history(machine_fixture& fixture, int count) {
  std::vector<std::uint64_t> ids;
  for (int i = 0; i < count; ++i) {
    auto spec = machine_fixture::spec();
    spec.set_title("Report " + std::to_string(i));
    ids.push_back(fixture.created(spec));
    fixture.now += minute / 6;
    complete_by_hand(fixture, ids.back());
    fixture.now += minute - minute / 6;
  }
  return ids;
}

}  // namespace

TEST_CASE("a text is found whatever the case of its ASCII letters") {
  using views::contains_text;
  CHECK(contains_text("Monthly Report", "y rep"));
  CHECK(contains_text("x", ""));
  CHECK(contains_text("", ""));
  CHECK(contains_text("Gr\xC3\xBC\xC3\x9F", "gr\xC3\xBC"));
  CHECK_FALSE(contains_text("report", "reports"));
  CHECK_FALSE(contains_text("", "r"));
}

TEST_CASE("tasks are listed by their title, and by when they were created and finished") {
  machine_fixture fixture;
  const auto ids = create_history(fixture, 5);
  const auto waiting = fixture.created();
  const std::int64_t begin = fixture.now - 5 * minute;
  v1::ListTasksRequest by_title;
  by_title.set_title_contains("REPORT 3");
  CHECK(ids_of(list(fixture, by_title)) == std::vector{ids[3]});
  v1::ListTasksRequest created;
  created.set_created_after_unix_ms(begin + minute);
  created.set_created_before_unix_ms(begin + 4 * minute);
  CHECK(ids_of(list(fixture, created)) == std::vector{ids[2], ids[3]});
  v1::ListTasksRequest finished;
  finished.set_finished_before_unix_ms(begin + minute);
  CHECK(ids_of(list(fixture, finished)) == std::vector{ids[0]});
  finished.clear_finished_before_unix_ms();
  finished.set_finished_after_unix_ms(-2 * minute);
  CHECK(ids_of(list(fixture, finished)) == std::vector{ids[3], ids[4]});
  v1::ListTasksRequest recent;
  recent.set_created_after_unix_ms(-1);
  CHECK(ids_of(list(fixture, recent)) == std::vector{waiting});
  by_title.set_title_contains(std::string(257, 'x'));
  CHECK(list_tasks(fixture.tables, by_title, fixture.now).failure().field == "title_contains");
}

TEST_CASE("label_contains and a label without a key find the same tasks, and share their page tokens") {
  machine_fixture fixture;
  std::vector<std::uint64_t> ids;
  for (const char* const value : {"Shop 1", "mail", "shop 2"}) {
    auto spec = machine_fixture::spec();
    spec.add_labels()->set_key("site");
    spec.mutable_labels(0)->set_value(value);
    ids.push_back(fixture.created(spec));
  }
  v1::ListTasksRequest by_field;
  by_field.set_label_contains("SHOP");
  CHECK(ids_of(list(fixture, by_field)) == std::vector{ids[0], ids[2]});
  by_field.set_limit(1);
  v1::ListTasksRequest by_label;
  by_label.add_labels()->set_value("SHOP");
  by_label.set_page_token(list(fixture, by_field).next_page_token());
  CHECK(ids_of(list(fixture, by_label)) == std::vector{ids[2]});
  by_field.set_label_contains(std::string(257, 'x'));
  CHECK(list_tasks(fixture.tables, by_field, fixture.now).failure().field == "label_contains");
}

TEST_CASE("an hour ago is the same time on all pages of a list") {
  machine_fixture fixture;
  const auto ids = create_history(fixture, 10);
  v1::ListTasksRequest request;
  request.set_created_before_unix_ms(-5 * minute + 1);
  request.set_limit(2);
  request.set_newest_first(GENERATE(false, true));
  std::vector<std::uint64_t> found;
  for (int page = 0; page < 10; ++page) {
    const auto answer = list(fixture, request);
    for (const auto id : ids_of(answer)) found.push_back(id);
    if (answer.next_page_token().empty()) break;
    request.set_page_token(answer.next_page_token());
    fixture.now += minute;
  }
  std::sort(found.begin(), found.end());
  CHECK(found == std::vector(ids.begin(), ids.begin() + 6));
}

TEST_CASE("tasks are counted by state, with any filter") {
  machine_fixture fixture;
  create_history(fixture, 3);
  fixture.created(machine_fixture::spec("other"));
  const auto plan = create_plan(fixture, {{"a", {}}, {"b", {0}}});
  fixture.rules.flush(fixture.tables);
  v1::ListTasksRequest request;
  request.set_with_counts(true);
  request.set_limit(1);
  const auto counts_of = [&](const v1::ListTasksRequest& asked) { return list(fixture, asked).counts(); };
  const auto all = counts_of(request);
  CHECK(all.total() == 7);  // with the plan's parent
  CHECK(all.by_state(v1::TASK_STATE_COMPLETED) == 3);
  CHECK(all.by_state(v1::TASK_STATE_QUEUED) == 2);
  CHECK_FALSE(all.is_at_least());
  request.set_type("other");
  CHECK(counts_of(request).total() == 1);
  request.clear_type();
  request.set_plan_id(plan.id);
  CHECK(counts_of(request).by_state(v1::TASK_STATE_BLOCKED) == 1);
  request.add_states(v1::TASK_STATE_QUEUED);
  CHECK(counts_of(request).total() == 1);
  request.clear_plan_id();
  request.clear_states();
  request.set_title_contains("report");
  const auto page = list(fixture, request);
  CHECK(page.counts().total() == 3);
  CHECK(page.tasks_size() == 1);
  request.set_page_token(page.next_page_token());
  CHECK(counts_of(request).total() == 3);
  request.set_with_counts(false);
  CHECK_FALSE(list(fixture, request).has_counts());
}

TEST_CASE("items of arrays that a worker could take now are counted with the queued tasks") {
  machine_fixture fixture;
  const auto worker = fixture.registered();
  fixture.created();
  v1::TaskSpec spec = machine_fixture::spec();
  spec.set_title("report");
  spec.mutable_fan_out()->set_range_first(1);
  spec.mutable_fan_out()->set_range_last(100);
  const std::uint64_t all = fixture.created(spec);
  spec.mutable_fan_out()->set_max_parallel(3);
  fixture.created(spec);
  const auto queued = [&](const std::string& title) {
    fixture.rules.flush(fixture.tables);
    v1::ListTasksRequest request;
    request.set_with_counts(true);
    request.set_title_contains(title);  // without one the node's own counters tell
    request.add_states(v1::TASK_STATE_QUEUED);
    const auto counts = list(fixture, request).counts();
    CHECK(counts.total() == counts.by_state(v1::TASK_STATE_QUEUED));
    request.clear_states();
    CHECK(list(fixture, request).counts().by_state(v1::TASK_STATE_QUEUED) == counts.total());
    return counts.total();
  };
  CHECK(queued("") == 1 + 100 + 3);
  CHECK(queued("report") == 100 + 3);
  CHECK(fixture.leased(worker, 11).size() == 11);
  CHECK(queued("") == 1 + 100 + 3 - 11);
  CHECK(queued("report") == 100 + 3 - 10);

  // An array stands among the running tasks and, for its items, among those that are ready.
  v1::ListTasksRequest request;
  for (const auto state : {v1::TASK_STATE_QUEUED, v1::TASK_STATE_LEASED, v1::TASK_STATE_RUNNING})
    request.add_states(state);
  const auto found = ids_of(list(fixture, request));
  CHECK(std::count(found.begin(), found.end(), all) == 1);
  CHECK(found.size() == 2 + 11);
}

TEST_CASE("a list that would look at very many tasks ends early, and says that it counted some") {
  machine_fixture fixture;
  constexpr int tasks = 100'100;
  auto spec = machine_fixture::spec();
  for (int i = 0; i < tasks; ++i) {
    if (i == tasks - 1) spec.set_title("needle");
    REQUIRE(is_ok(fixture.create(spec).status()));
  }
  v1::ListTasksRequest request;
  request.set_title_contains("needle");
  request.set_with_counts(true);
  const auto first = list(fixture, request);
  CHECK(first.tasks().empty());
  CHECK(first.counts().is_at_least());
  CHECK(first.counts().total() == 0);
  request.set_page_token(first.next_page_token());
  const auto second = list(fixture, request);
  CHECK(second.tasks_size() == 1);
  CHECK(second.next_page_token().empty());
}

TEST_CASE("plans are listed by name and time, in both orders") {
  machine_fixture fixture;
  std::vector<std::uint64_t> ids;
  for (int i = 0; i < 4; ++i) {
    ids.push_back(create_plan(fixture, {{"a", {}}}).id);
    fixture.now += minute;
  }
  const auto list_ids = [&](v1::ListPlansRequest request) {
    std::vector<std::uint64_t> found;
    request.set_limit(1);
    for (int page = 0; page < 10; ++page) {
      const auto answer = list_plans(fixture.tables, request, fixture.now);
      REQUIRE(answer);
      for (const auto& plan : answer->plans()) found.push_back(plan.id());
      if (answer->next_before_id() == 0) break;
      request.set_before_id(answer->next_before_id());
    }
    return found;
  };
  v1::ListPlansRequest request;
  request.set_oldest_first(true);
  CHECK(list_ids(request) == ids);
  request.set_created_after_unix_ms(-2 * minute - 1);
  CHECK(list_ids(request) == std::vector{ids[2], ids[3]});
  request.set_oldest_first(false);
  CHECK(list_ids(request) == std::vector{ids[3], ids[2]});
  request.set_name_contains("DEM");
  CHECK(list_ids(request).size() == 2);
  request.set_name_contains("other");
  CHECK(list_ids(request).empty());
  request.set_name_contains(std::string(257, 'x'));
  CHECK(list_plans(fixture.tables, request, fixture.now).failure().field == "name_contains");
}
