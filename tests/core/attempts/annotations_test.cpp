// A task's description, stage, annotations and time of last change; forced states; events about foreign subjects.
#include <catch2/catch.hpp>

#include "core/machine/commands.hpp"
#include "core/queries/queries.hpp"
#include "tests/core/admission/limit_fixture.hpp"
#include "tests/core/machine/old_rows.hpp"
#include "tests/core/plans/plan_fixture.hpp"

using namespace hive;
using namespace hive::core;

namespace {

using pair_list = std::vector<std::pair<std::string, std::string>>;

void add_pairs(google::protobuf::RepeatedPtrField<v1::Label>& to, const pair_list& pairs) {
  for (const auto& [name, value] : pairs) {
    v1::Label& one = *to.Add();
    one.set_key(name);
    one.set_value(value);
  }
}

pair_list annotations_of(const v1::TaskStatus& status) {
  pair_list pairs;
  for (const v1::Label& one : status.annotations()) pairs.emplace_back(one.key(), one.value());
  return pairs;
}

v1::Command annotating(std::uint64_t id, const pair_list& pairs, const std::optional<std::string>& stage = {}) {
  v1::Command command;
  auto& update = *command.mutable_update_task_status();
  update.set_task_id(id);
  add_pairs(*update.mutable_annotations(), pairs);
  if (stage) update.set_stage(*stage);
  return command;
}

v1::Command forcing(std::uint64_t id, v1::TaskState state) {
  v1::Command command = annotating(id, {});
  command.mutable_update_task_status()->set_state(state);
  command.mutable_update_task_status()->set_force(true);
  return command;
}

std::vector<std::uint64_t> listed_ids(const table_reader& tables, const v1::ListTasksRequest& request) {
  const auto page = list_tasks(tables, request, 0);
  REQUIRE(page);
  std::vector<std::uint64_t> ids;
  for (const auto& task : page->tasks()) ids.push_back(task.id());
  if (request.with_counts()) CHECK(page->counts().total() == ids.size());
  return ids;
}

}  // namespace

TEST_CASE("annotations are merged and removed in any state, and outlast attempts") {
  limit_fixture hive;
  auto spec = hive.spec();
  spec.set_description("two\nlines");
  spec.set_stage("new");
  add_pairs(*spec.mutable_annotations(), {{"b", "1"}, {"c", "2"}});
  const auto id = hive.created(spec);
  const auto task = get_task(hive.tables, {id}, true, true);
  CHECK(task->spec().description() == "two\nlines");
  CHECK(task->spec().annotations().empty());
  CHECK(task->status().stage() == "new");

  hive.leased(hive.worker);
  auto command = annotating(id, {{"b", ""}, {"a", "3"}});
  command.mutable_update_task_status()->add_remove_annotations("c");
  CHECK_FALSE(hive.apply(command).is_replay());
  CHECK(hive.event_names() == std::vector<std::string>{"task.annotated"});
  CHECK(hive.apply(command).is_replay());
  CHECK(hive.event_names().empty());
  hive.fail(hive.worker, id, 1, false);
  hive.retry(id);
  hive.cancel(id);
  CHECK(annotations_of(hive.status(id)) == pair_list{{"a", "3"}, {"b", ""}});
  CHECK(hive.status(id).stage() == "new");
  hive.apply(annotating(id, {}, ""));
  CHECK(hive.status(id).stage().empty());
  hive.check_tables();
}

TEST_CASE("an update of state and annotations is refused as a whole") {
  limit_fixture hive;
  const auto id = hive.created();
  pair_list full;
  for (int i = 0; i < 64; ++i) full.emplace_back("k" + std::to_string(i), std::string(1'000, 'v'));
  REQUIRE(is_ok(hive.apply(annotating(id, full)).status()));
  const auto field_of = [&](v1::Command command, v1::TaskState state = v1::TASK_STATE_RUNNING) {
    command.mutable_update_task_status()->set_state(state);
    const std::string before = hive.status(id).SerializeAsString();
    const auto refusal = hive.apply(command).status();
    CHECK_FALSE(is_ok(refusal));
    CHECK(hive.status(id).SerializeAsString() == before);
    return refusal.field();
  };
  CHECK(field_of(annotating(id, {{"one more", ""}})) == "annotations");
  CHECK(field_of(annotating(id, {{"k0", std::string(3'000, 'v')}})) == "annotations");
  CHECK(field_of(annotating(id, {{"", "v"}})) == "annotations[0].key");
  CHECK(field_of(annotating(id, {{"k0", "1"}, {"k0", "2"}})) == "annotations[1].key");
  CHECK(field_of(annotating(id, {}, std::string(129, 's'))) == "stage");
  CHECK(field_of(annotating(id, {}, "done"), v1::TASK_STATE_COMPLETED).empty());

  auto spec = hive.spec();
  spec.set_description(std::string((64 << 10) + 1, 'd'));
  CHECK(hive.create(spec).status().field() == "spec.description");
}

TEST_CASE("the time of the last change follows every kind of change") {
  limit_fixture hive;
  const auto id = hive.created();
  CHECK(hive.status(id).updated_unix_ms() == hive.now);
  auto progress = hive.report(id, 1);
  progress.mutable_progress()->set_ppm(5);
  const std::vector<std::function<void()>> changes{[&] { hive.apply(annotating(id, {}, "a")); },
                                                   [&] { hive.leased(hive.worker); },
                                                   [&] { hive.start(hive.worker, id); },
                                                   [&] { hive.say(hive.worker, progress); },
                                                   [&] { hive.cancel(id); },
                                                   [&] { hive.confirm_cancel(hive.worker, id); }};
  for (const auto& change : changes) {
    hive.now += 10;
    change();
    CHECK(hive.status(id).updated_unix_ms() == hive.now);
  }
}

TEST_CASE("a task that release 1.0.0 stored shows its latest time as that of its last change") {
  machine_fixture hive;
  const auto id = hive.created();
  hive.now += 10;
  hive.cancel(id);
  test::rewrite_row<v1::TaskStatus>(hive.tables, table::task_status, id,
                                    [](v1::TaskStatus& status) { status.clear_updated_unix_ms(); });
  CHECK(get_task(hive.tables, {id}, false, false)->status().updated_unix_ms() == hive.now);
}

TEST_CASE("lists filter by stage and annotation, and carry payloads and results on request") {
  limit_fixture hive;
  auto spec = hive.spec();
  spec.set_payload(std::string(200'000, '1'));
  std::vector<std::uint64_t> ids(10);
  for (auto& id : ids) id = hive.created(spec);
  hive.apply(annotating(ids[2], {{"team", "web"}}, "review"));
  hive.apply(annotating(ids[5], {{"team", "db"}}, "review"));
  v1::ListTasksRequest request;
  request.set_with_counts(true);
  request.set_stage("review");
  CHECK(listed_ids(hive.tables, request) == std::vector{ids[2], ids[5]});
  add_pairs(*request.mutable_annotations(), {{"team", "db"}});
  CHECK(listed_ids(hive.tables, request) == std::vector{ids[5]});

  hive.complete(hive.worker, hive.leased(hive.worker).at(0));
  request.Clear();
  CHECK(list_tasks(hive.tables, request, 0)->tasks(0).spec().payload().empty());
  request.set_with_payload(true);
  request.set_with_result(true);
  CHECK(list_tasks(hive.tables, request, 0)->tasks(0).result().payload() == "42");
  std::vector<std::uint64_t> seen;
  do {
    const auto page = list_tasks(hive.tables, request, 0);
    CHECK(page->tasks_size() <= 3);
    for (const auto& task : page->tasks()) {
      CHECK(task.spec().payload().size() == spec.payload().size());
      seen.push_back(task.id());
    }
    request.set_page_token(page->next_page_token());
  } while (!request.page_token().empty());
  CHECK(seen == ids);
}

TEST_CASE("a title filter finds steps and items by what lists show") {
  plan_fixture on;
  auto document = plan_fixture::document({{"compile"}, {"check"}});
  document.mutable_steps(1)->mutable_task()->mutable_fan_out()->set_items(R"(["linux", "macos"])");
  on.create(document);
  on.lease();
  const auto found = [&](const std::string& text) {
    v1::ListTasksRequest request;
    request.set_title_contains(text);
    request.set_with_counts(true);
    return listed_ids(on.tables.inner, request);
  };
  CHECK(found("COMP") == std::vector{on.ids.at("compile")});
  CHECK(found("macos") == std::vector{on.ids.at("check[1]")});
  CHECK(found("check[0] \"linux") == std::vector{on.ids.at("check[0]")});
  CHECK(found("windows").empty());
}

TEST_CASE("a forced update goes from every state to every other") {
  constexpr std::array targets{v1::TASK_STATE_QUEUED, v1::TASK_STATE_RUNNING, v1::TASK_STATE_COMPLETED,
                               v1::TASK_STATE_FAILED, v1::TASK_STATE_CANCELED};
  const auto from =
      GENERATE(v1::TASK_STATE_SCHEDULED, v1::TASK_STATE_QUEUED, v1::TASK_STATE_LEASED, v1::TASK_STATE_RUNNING,
               v1::TASK_STATE_COMPLETED, v1::TASK_STATE_FAILED, v1::TASK_STATE_CANCELED);
  for (const v1::TaskState to : targets) {
    CAPTURE(from, to);
    limit_fixture hive;
    auto spec = hive.spec();
    if (from == v1::TASK_STATE_SCHEDULED) spec.set_delay_ms(60'000);
    const auto id = hive.created(spec);
    if (from >= v1::TASK_STATE_LEASED) hive.leased(hive.worker);
    if (from == v1::TASK_STATE_RUNNING) hive.start(hive.worker, id);
    if (from >= v1::TASK_STATE_COMPLETED) hive.apply(forcing(id, from));
    REQUIRE(hive.status(id).state() == from);

    const bool was_held = from == v1::TASK_STATE_LEASED || from == v1::TASK_STATE_RUNNING;
    const bool stays = from == to || (was_held && to == v1::TASK_STATE_RUNNING);
    const auto outcome = hive.apply(forcing(id, to));
    REQUIRE(is_ok(outcome.status()));
    CHECK(outcome.is_replay() == stays);
    CHECK(hive.status(id).state() == (stays ? from : to));
    CHECK(hive.out.revocations.size() == (was_held && !stays ? 1U : 0U));
    CHECK(hive.status(id).failures() == 0);
    hive.check_tables();
  }
}

TEST_CASE("a forced update gets past neither a limit nor a step's dependencies") {
  limit_fixture hive;
  hive.set("db", 1);
  const auto first = hive.created(limit_fixture::asking({"db"}));
  const auto second = hive.created(limit_fixture::asking({"db"}));
  CHECK(is_ok(hive.apply(forcing(first, v1::TASK_STATE_RUNNING)).status()));
  CHECK(hive.apply(forcing(second, v1::TASK_STATE_RUNNING)).status().code() == v1::ERROR_CODE_FAILED_PRECONDITION);

  plan_fixture on;
  on.create(plan_fixture::document(plan_fixture::chain(2)));
  CHECK(on.apply(forcing(on.ids.at("s1"), v1::TASK_STATE_COMPLETED)).status().field() == "force");
  CHECK(on.apply(forcing(on.plan, v1::TASK_STATE_COMPLETED)).status().field() == "force");
  on.applied(forcing(on.ids.at("s0"), v1::TASK_STATE_COMPLETED));
  on.applied(forcing(on.ids.at("s1"), v1::TASK_STATE_COMPLETED));
  CHECK(on.plan_state() == v1::PLAN_STATE_COMPLETED);
}

TEST_CASE("published events have any subject, which filters select") {
  limit_fixture hive;
  v1::Command command;
  v1::TaskEvent& event = *command.mutable_publish_event()->mutable_task();
  event.set_name("order.paid");
  event.set_metadata(R"({"source":"shop"})");
  for (const char* subject : {"order 17", "order 18"}) {
    event.set_subject(subject);
    REQUIRE(is_ok(hive.apply(command).status()));
  }
  hive.rules.flush(hive.tables);
  v1::ReadEventsRequest request;
  request.mutable_filter()->add_subjects("order 18");
  const auto page = read_events(hive.tables, request);
  REQUIRE(page->events_size() == 1);
  CHECK(page->events(0).task().subject() == "order 18");
  CHECK(page->events(0).task().metadata() == R"({"source":"shop"})");
  event.set_subject(std::string(257, 's'));
  CHECK(hive.apply(command).status().field() == "task.subject");
}
