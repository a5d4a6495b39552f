// Finding tasks by how their attempts went, and by their keys.
#include <catch2/catch.hpp>

#include <google/protobuf/text_format.h>

#include "core/queries/queries.hpp"
#include "tests/core/machine/machine_fixture.hpp"
#include "tests/core/machine/old_rows.hpp"

namespace hive::core {
namespace {

struct attempt_filter_fixture : machine_fixture {
  using found_ids = std::vector<std::uint64_t>;

  attempt_filter_fixture() { deploy("v1"); }

  void deploy(const std::string& version) {
    v1::WorkerSpec versioned = worker_spec(version);
    versioned.set_version(version);
    worker = register_worker(versioned).worker();
  }
  /// Starts the task's next attempt, after its backoff.
  void begin_attempt(std::uint64_t id) {
    now = std::max(now, status(id).due_unix_ms());
    tick();
    REQUIRE(leased(worker) == found_ids{id});
    start(worker, id, status(id).attempt());
  }
  void throw_in(std::uint64_t id, const std::string& message, const std::string& function = "send") {
    begin_attempt(id);
    auto said = report(id, status(id).attempt());
    auto& failure = *said.mutable_failed();
    failure.set_message(message);
    failure.set_is_retryable(true);
    failure.mutable_error()->set_type("OSError");
    failure.mutable_error()->set_traceback("Traceback (most recent call last):\n  File \"app.py\", line 3, in " +
                                           function + "\n    connect()\nOSError\n");
    REQUIRE(is_ok(say(worker, said).status()));
  }
  std::uint64_t succeed(std::uint64_t id, std::int64_t run_ms = 0) {
    begin_attempt(id);
    now += run_ms;
    REQUIRE(is_ok(complete(worker, id, status(id).attempt()).status()));
    return id;
  }
  [[nodiscard]] result<v1::ListTasksResponse> list(const std::string& text) const {
    v1::ListTasksRequest request;
    REQUIRE(google::protobuf::TextFormat::ParseFromString(text, &request));
    return list_tasks(tables, request, now);
  }
  /// Also checks that the count agrees with the list.
  [[nodiscard]] found_ids find(const std::string& text) const {
    const auto page = list(text + " with_counts: true");
    REQUIRE(page);
    found_ids found;
    for (const v1::Task& task : page->tasks()) found.push_back(task.id());
    CHECK(page->counts().total() == found.size());
    return found;
  }
  [[nodiscard]] std::vector<v1::ErrorGroup> groups(const std::string& text = "with_retried: true") const {
    const auto page = list(text + " with_error_groups: true");
    REQUIRE(page);
    return {page->error_groups().begin(), page->error_groups().end()};
  }

  v1::Worker worker;
};

TEST_CASE_METHOD(attempt_filter_fixture, "tasks are found by reason, error text, failures and worker version") {
  const auto healthy = succeed(created());
  const auto recovered = created();
  throw_in(recovered, "Connection refused");
  throw_in(recovered, "no route");
  deploy("v2");
  succeed(recovered);
  const auto waiting = created();
  throw_in(waiting, std::string(300, '.') + "REFUSED");
  CHECK(find("reasons: [REASON_RETRY_BACKOFF, REASON_PARKED]") == found_ids{waiting});
  CHECK(find("error_contains: 'Refused'") == found_ids{recovered, waiting});
  CHECK(find("error_contains: 'oserror'") == found_ids{waiting});
  CHECK(find("min_failures: 2") == found_ids{recovered});
  CHECK(find("ran_on_version: 'v1'") == found_ids{healthy, recovered});
  CHECK(find("ran_on_version: 'v2'") == found_ids{recovered, waiting});
  CHECK(find("ran_on_version: 'v2' type: 'other'").empty());
}

TEST_CASE_METHOD(attempt_filter_fixture, "a lost worker is a retried failure") {
  const auto id = created();
  begin_attempt(id);
  end_worker(worker, /*is_lost=*/true);
  REQUIRE(groups().size() == 1);
  CHECK(groups()[0].reason() == v1::REASON_WORKER_LOST);
}

TEST_CASE_METHOD(attempt_filter_fixture, "a timeout is found by its reason, and not by hive's wording") {
  v1::TaskSpec impatient = spec();
  impatient.mutable_timeouts()->set_queue_ms(1'000);
  const auto id = created(impatient);
  now += 1'000;
  tick();
  CHECK(find("reasons: REASON_QUEUE_TIMEOUT") == found_ids{id});
  CHECK(find("error_contains: '" + status(id).reason_text().substr(0, 5) + "'").empty());
}

TEST_CASE_METHOD(attempt_filter_fixture, "a task keeps its error group while it is retried, and however it ends") {
  const std::string message(1'000, 'x');
  const auto dead = created();
  for (int i = 0; i < 3; ++i) throw_in(dead, message);
  const auto recovered = created();
  throw_in(recovered, message);
  succeed(recovered);
  const auto elsewhere = created();
  throw_in(elsewhere, message, "receive");
  succeed(elsewhere);
  const auto running = created();
  throw_in(running, message);
  begin_attempt(running);
  const auto waiting = created();
  throw_in(waiting, message);

  REQUIRE(groups().size() == 2);
  const v1::ErrorGroup group = groups()[0];
  CHECK(group.count() == 4);
  CHECK(group.retrying() == 2);
  CHECK(group.recovered() == 1);
  CHECK(groups("").size() == 1);
  const std::string in_group = "error_group: '" + group.id() + "'";
  CHECK(find(in_group) == found_ids{dead});
  CHECK(find(in_group + " with_retried: true") == found_ids{dead, recovered, running, waiting});
  CHECK(find(in_group + " with_retried: true finished_after_unix_ms: -1") == found_ids{waiting});
  cancel(waiting);
  retry(dead);
  CHECK(find(in_group + " with_retried: true") == found_ids{dead, recovered, running});
}

TEST_CASE_METHOD(attempt_filter_fixture, "many newer tasks do not hide those that have failed or wait for a retry") {
  const auto dead = created();
  for (int i = 0; i < 3; ++i) throw_in(dead, "refused");
  const auto waiting = created();
  throw_in(waiting, "refused");
  for (std::uint64_t i = 1; i <= 100'000; ++i) tables.put(table::task_status, key{}.u64(waiting + i), {});
  const auto page = list("type: 'analysis' limit: 1 with_error_groups: true with_retried: true");
  CHECK(page->are_error_groups_partial());
  REQUIRE(page->error_groups_size() == 1);
  CHECK(page->error_groups(0).count() == 2);
}

TEST_CASE("a retried task whose attempt has no error group, as release 1.2.0 stored it, is grouped by message") {
  attempt_filter_fixture node;
  const auto id = node.created();
  node.throw_in(id, "refused");
  node.succeed(id);
  test::rewrite_row<v1::TaskStatus>(node.tables, table::task_status, id, [](v1::TaskStatus& status) {
    status.mutable_past_attempts(0)->clear_error_group();
  });
  REQUIRE(node.groups().size() == 1);
  CHECK(node.groups()[0].recovered() == 1);
}

TEST_CASE_METHOD(attempt_filter_fixture, "the slowest tasks come in one page") {
  const auto second = succeed(created(), 200);
  const auto first = succeed(created(), 300);
  succeed(created(), 100);
  succeed(created(spec("other")), 900);
  created();
  const auto page = list("slowest_first: true type: 'analysis' limit: 2");
  REQUIRE(page->tasks_size() == 2);
  CHECK(page->tasks(0).id() == first);
  CHECK(page->tasks(1).id() == second);
  CHECK(page->next_page_token().empty());
  CHECK(list("slowest_first: true")->tasks_size() == 4);
}

TEST_CASE_METHOD(attempt_filter_fixture, "a key finds its present task, within the scope and the other filters") {
  v1::TaskSpec keyed = spec();
  keyed.set_idempotency_key("request");
  keyed.mutable_unique()->set_key("order");
  keyed.mutable_unique()->set_lasting(v1::Unique::ACTIVE);
  keyed.mutable_unique()->set_on_conflict(v1::Unique::RETURN);
  keyed.mutable_unique()->set_for_ms(5'000);
  const auto id = created(keyed);
  created();
  for (const std::string by_key : {"unique_key: 'order'", "idempotency_key: 'request'"}) {
    CHECK(find(by_key) == found_ids{id});
    CHECK(find(by_key + " states: TASK_STATE_QUEUED") == found_ids{id});
    CHECK(find(by_key + " caller { scope { task_types: 'analysis' } }") == found_ids{id});
    CHECK(find(by_key + " caller { scope { task_types: 'other' } }").empty());
    CHECK(find(by_key + " states: TASK_STATE_FAILED").empty());
    CHECK(find(by_key + " type: 'other'").empty());
  }
  CHECK(find("unique_key: 'order' idempotency_key: 'unknown'").empty());
  SECTION("the task ends") { succeed(id); }
  SECTION("the key expires") { now += 5'000; }
  CHECK(find("unique_key: 'order'").empty());
  CHECK(find("idempotency_key: 'request'") == found_ids{id});
}

TEST_CASE_METHOD(attempt_filter_fixture, "a wrong filter of attempts or keys is refused with its field") {
  const auto refused_field = [this](const std::string& text) {
    const auto page = list(text);
    return page ? "none" : page.failure().field;
  };
  for (const std::string field : {"error_contains", "ran_on_version", "unique_key", "idempotency_key"})
    CHECK(refused_field(field + ": '" + std::string(257, 'x') + "'") == field);
  CHECK(refused_field("reasons: [1, 0]") == "reasons[1]");
  CHECK(refused_field("reasons: [1,1,1,1,1,1,1,1,1,1,1,1,1,1,1,1,1]") == "reasons");
  CHECK(refused_field("slowest_first: true page_token: 'a'") == "page_token");
}

}  // namespace
}  // namespace hive::core
