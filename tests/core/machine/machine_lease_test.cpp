#include "core/checker/check.hpp"
#include "core/queries/queries.hpp"
#include "tests/core/machine/machine_fixture.hpp"

using namespace hive;
using namespace hive::core;
using names = std::vector<std::string>;
using ids = std::vector<std::uint64_t>;

namespace {
constexpr auto failed_precondition = v1::ERROR_CODE_FAILED_PRECONDITION;
}

TEST_CASE("an offer leases by priority, then in the order of creation") {
  machine_fixture hive;
  const auto worker = hive.registered();
  const auto low = hive.created(hive.spec("analysis", -1));
  const auto first = hive.created();
  const auto second = hive.created(hive.spec("render"));
  const auto third = hive.created();
  const auto high = hive.created(hive.spec("render", 7));
  CHECK(hive.rules.has_ready_for(worker_id{worker.id()}));
  CHECK(hive.leased(worker, 2) == ids{high, first});
  CHECK(hive.leased(worker, 10) == ids{second, third, low});
  CHECK(hive.leased(worker, 10).empty());
  CHECK_FALSE(hive.rules.has_ready_for(worker_id{worker.id()}));
}

TEST_CASE("a long queue is leased in order over many signatures") {
  machine_fixture hive;
  const auto worker = hive.registered();
  ids expected;
  for (int i = 0; i < 60; ++i) expected.push_back(hive.created(hive.spec("type" + std::to_string(i % 3))));
  CHECK(hive.leased(worker, 60) == expected);
}

TEST_CASE("an assignment carries all that the worker needs") {
  machine_fixture hive;
  const auto worker = hive.registered();
  auto spec = hive.spec();
  spec.set_payload("input");
  spec.mutable_timeouts()->set_run_ms(50);
  const auto task = hive.created(spec);
  hive.now += 30;
  REQUIRE(hive.offer(worker).count() == 1);
  REQUIRE(hive.out.assignments.size() == 1);
  const auto& made = hive.out.assignments[0];
  CHECK(made.worker.value == worker.id());
  CHECK(made.message.task_id() == task);
  CHECK(made.message.attempt() == 1);
  CHECK(made.message.session() == 1);
  CHECK(made.message.spec().payload() == "input");
  CHECK(made.message.run_limit_ms() == 50);
  CHECK_FALSE(made.message.must_confirm_start());
  CHECK(hive.event_names() == names{"task.leased"});
  CHECK(hive.out.events[0].task().wait_ms() == 30);
  CHECK(hive.out.events[0].task().worker_id() == worker.id());
  CHECK(hive.status(task).reason() == v1::REASON_ASSIGNED);
}

TEST_CASE("a worker takes only what it fits") {
  machine_fixture hive;
  auto gpu = hive.worker_spec("gpu");
  gpu.add_capabilities("gpu");
  auto& zone = *gpu.add_labels();
  zone.set_key("zone");
  zone.set_value("b");
  const auto able = hive.register_worker(gpu).worker();
  auto typed = hive.worker_spec("typed");
  typed.add_task_types("render");
  const auto render_only = hive.register_worker(typed).worker();

  auto needs_gpu = hive.spec();
  needs_gpu.add_required_capabilities("gpu");
  const auto on_gpu = hive.created(needs_gpu);
  auto needs_zone = hive.spec();
  *needs_zone.add_worker_selector() = zone;
  const auto in_zone = hive.created(needs_zone);
  auto needs_other = needs_zone;
  needs_other.mutable_worker_selector(0)->set_value("c");
  hive.created(needs_other);
  const auto render = hive.created(hive.spec("render"));

  CHECK(hive.leased(render_only, 9) == ids{render});
  CHECK(hive.leased(able, 9) == ids{on_gpu, in_zone});
  CHECK(hive.rules.startable() == 1);
  // A worker that comes later is matched with the signatures that are there.
  gpu.set_name("late");
  gpu.mutable_labels(0)->set_value("c");
  CHECK(hive.leased(hive.register_worker(gpu).worker(), 9).size() == 1);
}

TEST_CASE("an offer of another session, a draining or an unknown worker is refused") {
  machine_fixture hive;
  auto worker = hive.registered();
  hive.created();
  auto stale = worker;
  stale.set_session(worker.session() + 1);
  CHECK(hive.offer(stale).status().field() == "session");
  auto unknown = worker;
  unknown.set_id(99);
  CHECK(hive.offer(unknown).status().code() == failed_precondition);
  REQUIRE(is_ok(hive.drain(worker).status()));
  CHECK(hive.event_names() == names{"worker.draining"});
  CHECK(hive.drain(worker).is_replay());
  CHECK(hive.offer(worker).status().code() == failed_precondition);
  CHECK_FALSE(hive.rules.has_ready_for(worker_id{worker.id()}));
  REQUIRE(is_ok(hive.drain(worker, true).status()));
  CHECK(hive.offer(worker).count() == 1);
}

TEST_CASE("a lifecycle by a worker") {
  machine_fixture hive;
  const auto worker = hive.registered();
  const auto task = hive.created();
  hive.leased(worker);
  hive.now += 10;
  CHECK(hive.start(worker, task).state() == v1::TASK_STATE_RUNNING);
  CHECK(hive.event_names() == names{"task.started"});
  CHECK(hive.start(worker, task).is_replay());
  auto progress = hive.report(task, 1);
  progress.mutable_progress()->set_ppm(500'000);
  progress.mutable_progress()->set_message("half");
  REQUIRE(is_ok(hive.say(worker, progress).status()));
  CHECK(hive.status(task).progress_message() == "half");
  hive.now += 90;
  CHECK(hive.complete(worker, task).state() == v1::TASK_STATE_COMPLETED);
  CHECK(hive.event_names() == names{"task.completed"});
  CHECK(hive.out.events[0].task().wait_ms() == 90);
  CHECK(hive.out.events[0].task().total_ms() == 100);
  REQUIRE(hive.out.freed_slots.size() == 1);
  CHECK(hive.out.freed_slots[0].worker.value == worker.id());
  CHECK(hive.out.freed_slots[0].task.value == task);
  CHECK(hive.out.freed_slots[0].attempt_number.value == 1);
  CHECK(hive.status(task).worker_id() == worker.id());
  CHECK(hive.complete(worker, task).is_replay());
  CHECK(hive.out.freed_slots.empty());
}

TEST_CASE("a completion without a start implies it") {
  machine_fixture hive;
  const auto worker = hive.registered();
  const auto task = hive.created();
  hive.leased(worker);
  hive.complete(worker, task);
  CHECK(hive.event_names() == names{"task.started", "task.completed"});
}

TEST_CASE("a stale attempt cannot complete a task") {
  machine_fixture hive;
  const auto old_worker = hive.registered("old");
  const auto task = hive.created();
  hive.leased(old_worker);
  hive.start(old_worker, task);
  hive.end_worker(old_worker, true);
  const auto worker = hive.registered("new");
  REQUIRE(hive.leased(worker) == ids{task});
  const auto before = hive.tables;
  const auto outcome = hive.complete(old_worker, task, 1);
  CHECK(outcome.status().code() == failed_precondition);
  CHECK(outcome.status().message().find("attempt 2") != std::string::npos);
  CHECK(hive.complete(old_worker, task, 2).status().code() == failed_precondition);
  CHECK(hive.complete(worker, task, 1).status().code() == failed_precondition);
  CHECK(hive.tables == before);
  CHECK(is_ok(hive.complete(worker, task, 2).status()));
}

TEST_CASE("a malformed report is refused with its field") {
  machine_fixture hive;
  const auto worker = hive.registered();
  const auto task = hive.created();
  hive.leased(worker);
  const auto before = hive.tables;
  auto said = hive.report(task, 1);
  std::string field = "body";
  SECTION("empty") {}
  SECTION("progress") {
    said.mutable_progress()->set_ppm(1'000'001);
    field = "progress.ppm";
  }
  SECTION("log") {
    said.mutable_log()->set_data(std::string(core_limits{}.log_chunk_bytes_max + 1, 'x'));
    field = "log.data";
  }
  SECTION("result") {
    said.mutable_completed()->set_result(std::string(core_limits{}.payload_bytes_max + 1, 'x'));
    field = "completed.result";
  }
  SECTION("content type, which becomes a header") {
    said.mutable_failed()->set_content_type("text/html\r\nSet-Cookie: a=b");
    field = "failed.content_type";
  }
  const auto outcome = hive.say(worker, said);
  CHECK(outcome.status().code() == v1::ERROR_CODE_INVALID_ARGUMENT);
  CHECK(outcome.status().field() == field);
  CHECK(hive.tables == before);
}

TEST_CASE("a log is kept up to its limit, then marked") {
  core_limits limits;
  limits.log_bytes_max = 10;
  machine_fixture hive{limits};
  const auto worker = hive.registered();
  const auto task = hive.created();
  hive.leased(worker);
  auto said = hive.report(task, 1);
  said.mutable_log()->set_data("1234567");
  REQUIRE(is_ok(hive.say(worker, said).status()));
  CHECK_FALSE(hive.status(task).log_truncated());
  REQUIRE(is_ok(hive.say(worker, said).status()));
  CHECK(hive.status(task).log_truncated());
  CHECK(hive.status(task).log_bytes() == 10);
  REQUIRE(is_ok(hive.say(worker, said).status()));
  CHECK(hive.status(task).log_bytes() == 10);
  CHECK(hive.tables.size(table::task_log) == 1);
}

TEST_CASE("a log that comes in small pieces stands in few rows, and reads as it was said") {
  machine_fixture hive;
  const auto worker = hive.registered();
  const auto task = hive.created();
  const auto other = hive.created();
  hive.leased(worker, 2);
  std::string whole;
  const auto say = [&](int pieces) {
    for (int i = 0; i < pieces; ++i) {
      auto said = hive.report(task, 1);
      said.mutable_log()->set_data(std::to_string(whole.size()) + "\n");
      said.mutable_log()->set_stream(i % 2 == 0 ? v1::TaskLogChunk::STREAM_STDOUT : v1::TaskLogChunk::STREAM_STDERR);
      whole += said.log().data();
      ++hive.now;
      REQUIRE(is_ok(hive.say(worker, said).status()));
      said.set_task_id(other);
      REQUIRE(is_ok(hive.say(worker, said).status()));
    }
  };
  say(10);
  // Release 0.1.0 stored each piece in a row of its own.
  for (const std::uint64_t id : {task, other}) {
    v1::GetTaskLogsRequest request;
    request.set_task_id(id);
    const auto stored = get_task_logs(hive.tables, request);
    for (const auto& chunk : stored->chunks())
      hive.tables.put(table::task_log, key{}.u64(id).u64(chunk.offset()), chunk.SerializeAsString());
  }
  REQUIRE(hive.tables.size(table::task_log) == 20);
  say(1'000);
  CHECK(hive.tables.size(table::task_log) < 40);

  hive.rules.flush(hive.tables);
  CHECK(check(hive.tables).violations_size() == 0);
  for (std::uint64_t begin = 0; begin <= whole.size(); begin += 7) {
    v1::GetTaskLogsRequest request;
    request.set_task_id(task);
    request.set_offset(begin);
    request.set_limit_bytes(50);
    const auto page = get_task_logs(hive.tables, request);
    REQUIRE(page);
    std::string text;
    for (const auto& chunk : page->chunks()) {
      REQUIRE(chunk.offset() == begin + text.size());
      text += chunk.data();
    }
    REQUIRE(text == whole.substr(begin, 50));
    REQUIRE(page->next_offset() == begin + text.size());
  }
  hive.complete(worker, task);
  hive.complete(worker, other);
  hive.purge(task);
  hive.purge(other);
  CHECK(hive.tables.size(table::task_log) == 0);
}

TEST_CASE("log lines that are reported again are not kept twice") {
  machine_fixture hive;
  const auto worker = hive.registered();
  const auto task = hive.created();
  hive.leased(worker);
  const auto say = [&](std::uint64_t offset, const std::string& data, std::uint32_t attempt = 1) {
    auto said = hive.report(task, attempt);
    said.mutable_log()->set_data(data);
    said.mutable_log()->set_offset(offset);
    said.mutable_log()->set_has_offset(true);
    return hive.say(worker, said).status().code();
  };
  const auto text = [&] {
    v1::GetTaskLogsRequest request;
    request.set_task_id(task);
    hive.rules.flush(hive.tables);
    std::string all;
    const auto page = get_task_logs(hive.tables, request);
    REQUIRE(page);
    for (const auto& chunk : page->chunks()) all += chunk.data();
    return all;
  };
  say(0, "one\n");
  say(4, "two\n");
  say(0, "one\n");
  say(4, "two\n");
  CHECK(text() == "one\ntwo\n");
  say(4, "two\nthree\n");  // known in part
  CHECK(text() == "one\ntwo\nthree\n");
  say(100, "behind a gap\n");
  say(100, "behind a gap\n");
  CHECK(text() == "one\ntwo\nthree\nbehind a gap\n");
  CHECK(say(~std::uint64_t{0}, "x") == v1::ERROR_CODE_INVALID_ARGUMENT);

  hive.fail(worker, task, 1, true);
  hive.now += 60'000;
  hive.tick();
  hive.leased(worker);
  say(0, "one\n", 2);  // the next attempt counts from 0
  CHECK(text() == "one\ntwo\nthree\nbehind a gap\none\n");
}

TEST_CASE("a retryable failure backs off, and the last one is final") {
  machine_fixture hive;
  const auto worker = hive.registered();
  auto spec = hive.spec();
  spec.mutable_retry()->set_max_attempts(3);
  spec.mutable_retry()->set_backoff_initial_ms(100);
  const auto task = hive.created(spec);
  std::int64_t delay_ms = 100;
  for (std::uint32_t number = 1; number <= 2; ++number) {
    REQUIRE(hive.leased(worker) == ids{task});
    hive.fail(worker, task, number, true);
    CHECK(hive.event_names() == names{"task.started", "task.retry_scheduled"});
    CHECK(hive.out.events[1].task().due_unix_ms() == hive.now + delay_ms);
    CHECK(hive.out.events[1].task().message() == "boom");
    CHECK(hive.out.freed_slots.size() == 1);
    CHECK(hive.status(task).reason() == v1::REASON_RETRY_BACKOFF);
    CHECK(hive.status(task).worker_id() == 0);
    hive.now += delay_ms - 1;
    hive.tick();
    CHECK(hive.leased(worker).empty());
    hive.now += 1;
    hive.tick();
    delay_ms *= 2;
  }
  REQUIRE(hive.leased(worker) == ids{task});
  hive.fail(worker, task, 3, true);
  CHECK(hive.status(task).state() == v1::TASK_STATE_FAILED);
  CHECK(hive.status(task).reason() == v1::REASON_HANDLER_ERROR);
  CHECK(hive.status(task).failures() == 3);
  CHECK(hive.fail(worker, task, 3, true).is_replay());
}

TEST_CASE("a task knows how long its last attempt ran, until the next one begins") {
  machine_fixture hive;
  const auto worker = hive.registered();
  const auto task = hive.created();
  REQUIRE(hive.leased(worker, 1) == ids{task});
  auto said = hive.report(task, 1);
  said.mutable_started();
  REQUIRE(is_ok(hive.say(worker, said).status()));
  CHECK_FALSE(hive.status(task).has_ran_ms());
  hive.now += 70;
  hive.fail(worker, task, 1, true);
  REQUIRE(hive.status(task).state() == v1::TASK_STATE_SCHEDULED);
  CHECK(hive.status(task).ran_ms() == 70);
  hive.now += 100'000;
  hive.tick();
  CHECK(hive.status(task).ran_ms() == 70);
  REQUIRE(hive.leased(worker, 1) == ids{task});
  CHECK_FALSE(hive.status(task).has_ran_ms());
}

TEST_CASE("a returned task has not failed and is queued again after a short while") {
  machine_fixture hive;
  const auto worker = hive.registered();
  const auto task = hive.created();
  hive.leased(worker);
  auto said = hive.report(task, 1);
  said.mutable_returned()->set_why("draining");
  REQUIRE(is_ok(hive.say(worker, said).status()));
  CHECK(hive.event_names() == names{"task.returned"});
  CHECK(hive.out.events[0].task().due_unix_ms() == hive.now + core_limits{}.return_backoff_ms);
  CHECK(hive.out.freed_slots.size() == 1);
  CHECK(hive.status(task).state() == v1::TASK_STATE_SCHEDULED);
  CHECK(hive.status(task).reason() == v1::REASON_LEASE_RETURNED);
  CHECK(hive.status(task).reason_text() == "draining");
  CHECK(hive.status(task).failures() == 0);
  hive.now += core_limits{}.return_backoff_ms;
  hive.tick();
  CHECK(hive.status(task).state() == v1::TASK_STATE_QUEUED);
  CHECK(hive.leased(worker) == ids{task});
}

TEST_CASE("a task that only waited in its worker's line is queued again at once") {
  machine_fixture hive;
  const auto worker = hive.registered();
  const auto task = hive.created();
  hive.leased(worker);
  auto said = hive.report(task, 1);
  said.mutable_returned()->set_why("waited behind others");
  said.mutable_returned()->set_is_untouched(true);
  REQUIRE(is_ok(hive.say(worker, said).status()));
  CHECK(hive.event_names() == names{"task.queued"});
  CHECK(hive.out.freed_slots.size() == 1);
  CHECK(hive.status(task).state() == v1::TASK_STATE_QUEUED);
  CHECK(hive.status(task).reason() == v1::REASON_LEASE_RETURNED);
  CHECK(hive.leased(worker) == ids{task});
  // Once it was started, its worker has touched it, whatever it says.
  REQUIRE(is_ok(hive.start(worker, task, 2).status()));
  said.set_attempt(2);
  REQUIRE(is_ok(hive.say(worker, said).status()));
  CHECK(hive.status(task).state() == v1::TASK_STATE_SCHEDULED);
}
