// What the ledger stores of a call, and what it does with a try whose answer it may have forgotten.
#include "actors/entries/repeated_calls.hpp"

#include <catch2/catch.hpp>
#include <string>

#include "base/call_id.hpp"
#include "base/call_keys.hpp"
#include "core/records/call_rows.hpp"
#include "tests/actors/fixture.hpp"

namespace hive {
namespace {

struct repeated_call_fixture : test::node_fixture {
  repeated_call_fixture() { start(); }

  template <class Request>
  static Request as_try(const std::string& id, Request request, std::int64_t sent_unix_ms = 0) {
    request.mutable_call_identity()->set_id(id);
    request.mutable_call_identity()->set_sent_unix_ms(sent_unix_ms);
    return request;
  }
  result<v1::PauseQueueResponse> pause(const std::string& id, std::int64_t sent_unix_ms) {
    v1::PauseQueueRequest request;
    request.set_name("payments");
    return ask<v1::PauseQueueResponse>(tasks(), as_try(id, request, sent_unix_ms));
  }
  [[nodiscard]] std::uint64_t remembered() { return core::read_call_totals(*store.read()).count(); }
};

TEST_CASE_METHOD(repeated_call_fixture, "a create with keys stores nothing of its call") {
  v1::CreateTasksRequest request;
  request.add_specs()->set_type("noop");
  request.mutable_specs(0)->set_idempotency_key("once");
  REQUIRE(is_ok(ask<v1::CreateTasksResponse>(tasks(), as_try("keyed", request))->items(0).status()));
  CHECK(remembered() == 0);

  request.mutable_specs(0)->clear_idempotency_key();
  const auto first = ask<v1::CreateTasksResponse>(tasks(), as_try("keyless", request));
  const auto again = ask<v1::CreateTasksResponse>(tasks(), as_try("keyless", request));
  CHECK(first->items(0).task_id() == again->items(0).task_id());
  CHECK(remembered() == 1);
}

TEST_CASE_METHOD(repeated_call_fixture, "a late copy of a deduplicated create makes no task after the holder's end") {
  v1::CreateTasksRequest request;
  request.add_specs()->set_type("noop");
  request.mutable_specs(0)->mutable_unique()->set_key("report");
  const std::uint64_t holder = ask<v1::CreateTasksResponse>(tasks(), request)->items(0).task_id();
  request.mutable_specs(0)->set_idempotency_key("once");
  REQUIRE(ask<v1::CreateTasksResponse>(tasks(), as_try("call", request))->items(0).task_id() == holder);
  v1::CancelTasksRequest cancel;
  cancel.add_task_ids(holder);
  REQUIRE(is_ok(ask<v1::CancelTasksResponse>(tasks(), cancel)->items(0).status()));

  CHECK(ask<v1::CreateTasksResponse>(tasks(), as_try("call", request))->items(0).task_id() == holder);
}

TEST_CASE_METHOD(repeated_call_fixture, "a purge refuses the parts of a batch that were executed, and no later part") {
  const std::string call(call_id_bytes_min, 'c');
  const auto send_part = [&](int item) {
    v1::CreateTasksRequest request;
    request.add_specs()->set_type("noop");
    request.mutable_specs(0)->set_idempotency_key(call_key(call, item));
    return ask<v1::CreateTasksResponse>(tasks(), as_try(item == 0 ? call : call + "/" + std::to_string(item), request));
  };
  const auto purge = [&](std::uint64_t id) {
    v1::CancelTasksRequest cancel;
    cancel.add_task_ids(id);
    REQUIRE(is_ok(ask<v1::CancelTasksResponse>(tasks(), cancel)->items(0).status()));
    v1::PurgeTasksRequest request;
    request.add_task_ids(id);
    REQUIRE(is_ok(ask<v1::PurgeTasksResponse>(tasks(), request)->items(0).status()));
  };
  for (const int item : {0, 1}) {
    const auto first = send_part(item);
    REQUIRE(first);
    purge(first->items(0).task_id());
    const auto late = send_part(item);
    REQUIRE_FALSE(late);
    CHECK(late.failure().field == call_id_header);
  }
  CHECK_FALSE(send_part(0));
  CHECK(remembered() == 1);
  const v1::CallRecord record = core::read_call(*store.read(), purged_call_id(call)).value();
  CHECK(record.purged_end() == 2);
  CHECK(record.request_hash() == 0);
  CHECK(core::read_call_totals(*store.read()).bytes() == core::call_weight(record.ByteSizeLong()));

  coordinator.clock().advance_time(std::chrono::milliseconds{core::call_retention_ms});
  advance(std::chrono::seconds{2});
  CHECK(remembered() == 0);
}

TEST_CASE_METHOD(repeated_call_fixture, "a try is refused if its call may have been forgotten") {
  const std::int64_t sent_unix_ms = now_unix_ms();
  REQUIRE(pause("early", sent_unix_ms));
  coordinator.clock().advance_time(std::chrono::milliseconds{core::call_retention_ms});
  advance(std::chrono::seconds{2});
  REQUIRE(remembered() == 0);

  const auto late = pause("early", sent_unix_ms);
  REQUIRE_FALSE(late);
  CHECK(late.failure().code == errc::unavailable);
  CHECK(late.failure().field == call_id_header);
  CHECK(pause("slow", sent_unix_ms + 1));
}

TEST_CASE_METHOD(repeated_call_fixture, "a late registration does not displace the worker's newer session") {
  v1::RegisterWorkerRequest request;
  request.mutable_spec()->set_name("w");
  request.mutable_spec()->set_slots(1);
  request.set_is_executor(true);
  const v1::RegisterWorkerRequest given_up = as_try({}, request, now_unix_ms());
  advance(std::chrono::seconds{5});
  const auto worker = connect_worker("w", 1);

  const auto late = ask<v1::RegisterWorkerResponse>(registry(), given_up);
  REQUIRE_FALSE(late);
  CHECK(late.failure().field == call_id_header);
  CHECK(worker.inbox->endings == 0);
  CHECK(ask<v1::RegisterWorkerResponse>(registry(), as_try({}, request, now_unix_ms())));
}

TEST_CASE("an answer that cannot be replicated is left out, but its call is remembered") {
  pending_write write{std::make_shared<ledger_request>(), {}};
  write.request->commands.emplace_back().mutable_pause_queue();
  write.request->call.emplace().set_id("call");
  const auto [warning, earlier_bytes, kept] = GENERATE(table<std::string, std::uint64_t, int>(
      {{"small", 0, 1}, {std::string(core::call_answer_bytes_max, 'w'), 0, 0}, {"\xFF", 0, 0}, {"small", 1 << 30, 0}}));
  write.outcomes.emplace_back().set_warning(warning);
  std::uint64_t answer_bytes = earlier_bytes;
  const v1::CallRecord record = remember_answer(write, answer_bytes).value_or(v1::Command{}).remember_call().record();
  CHECK(record.had_effect());
  CHECK(record.outcomes_size() == kept);
}

}  // namespace
}  // namespace hive
