// What workers say of themselves and of their failures.
#include <catch2/catch.hpp>

#include "core/queries/queries.hpp"
#include "tests/core/admission/limit_fixture.hpp"

using namespace hive;
using namespace hive::core;

namespace {

v1::WorkerSpec defining(const std::string& name, const std::string& module, const std::string& queue = {}) {
  v1::WorkerSpec spec = machine_fixture::worker_spec(name);
  v1::Label& type = *spec.add_type_modules();
  type.set_key("send");
  type.set_value(module);
  if (!queue.empty()) spec.add_queues(queue);
  return spec;
}

}  // namespace

TEST_CASE("a failure can name the delay before its retry") {
  limit_fixture hive;
  const auto id = hive.created();
  hive.leased(hive.worker);
  auto report = hive.report(id, 1);
  report.mutable_failed()->set_is_retryable(true);
  for (const std::int64_t wrong : {std::int64_t{-1}, std::int64_t{31} * 24 * 3'600'000}) {
    report.mutable_failed()->set_retry_after_ms(wrong);
    CHECK(hive.say(hive.worker, report).status().field() == "failed.retry_after_ms");
  }
  report.mutable_failed()->set_retry_after_ms(600'000);
  REQUIRE(is_ok(hive.say(hive.worker, report).status()));
  CHECK(hive.status(id).due_unix_ms() == hive.now + 600'000);
  CHECK(hive.status(id).failures() == 1);

  hive.now += 600'000;
  hive.tick();
  hive.leased(hive.worker);
  hive.fail(hive.worker, id, 2, true);
  CHECK(hive.status(id).due_unix_ms() == hive.now + 2'000);
  hive.check_tables();
}

TEST_CASE("a task keeps the type of its exception and the end of the traceback until it is retried") {
  limit_fixture hive;
  const auto id = hive.created();
  hive.leased(hive.worker);
  std::string traceback;
  for (int i = 0; i < 10'000; ++i) traceback += "\u00e9";
  auto report = hive.report(id, 1);
  report.mutable_failed()->mutable_error()->set_type("ValueError");
  report.mutable_failed()->mutable_error()->set_traceback(traceback + "end");
  hive.say(hive.worker, report);
  const v1::TaskError kept = hive.status(id).error();
  CHECK(kept.type() == "ValueError");
  CHECK(kept.attempt() == 1);
  CHECK(kept.traceback() == traceback.substr(0, 8'188) + "end");
  CHECK_FALSE(list_tasks(hive.tables, {}, hive.now)->tasks(0).status().has_error());
  hive.retry(id);
  CHECK_FALSE(hive.status(id).has_error());
}

TEST_CASE("a second live worker cannot define a default type name in a different module") {
  limit_fixture hive;
  const auto first = hive.register_worker(defining("mail", "app.mail", "a")).worker();
  const auto refused = hive.register_worker(defining("sms", "app.sms")).status();
  CHECK(refused.code() == v1::ERROR_CODE_ALREADY_EXISTS);
  CHECK(refused.field() == "spec.type_modules");
  for (const char* part : {"\"send\"", "\"app.mail\"", "\"app.sms\"", "\"mail\""}) {
    CHECK(refused.message().find(part) != std::string::npos);
  }
  const auto is_accepted = [&hive](const v1::WorkerSpec& spec) { return is_ok(hive.register_worker(spec).status()); };
  SECTION("the same module") { CHECK(is_accepted(defining("second", "app.mail"))); }
  SECTION("a main program") { CHECK(is_accepted(defining("second", "__main__"))); }
  SECTION("other queues") { CHECK(is_accepted(defining("second", "app.sms", "b"))); }
  SECTION("the same worker, restarted") {
    auto moved = defining("mail", "app.sms");
    moved.set_incarnation(2);
    CHECK(is_accepted(moved));
  }
  SECTION("after the first has left") {
    hive.end_worker(first, false);
    CHECK(is_accepted(defining("sms", "app.sms")));
  }
}

TEST_CASE("workers are found by any name, and a page of large metadata ends early") {
  limit_fixture hive;
  for (int i = 0; i < 20; ++i) {
    auto spec = hive.worker_spec("a/b " + std::to_string(i));
    spec.set_metadata(std::string(60'000, '1'));
    hive.register_worker(spec);
  }
  v1::ListWorkersRequest request;
  const auto page = list_workers(hive.tables, request);
  CHECK(page->workers_size() == 10);
  CHECK(page->next_after_id() == page->workers(9).id());
  request.set_name("a/b 7");
  CHECK(list_workers(hive.tables, request)->workers(0).spec().name() == "a/b 7");
  request.set_name("nobody");
  CHECK(list_workers(hive.tables, request)->workers().empty());
}
