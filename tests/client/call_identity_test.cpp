// The call identity that the client sends with each try of a change, and how it makes a refusal final.
#include <catch2/catch.hpp>
#include <utility>
#include <vector>

#include "base/call_id.hpp"
#include "client/client.hpp"
#include "tests/client/fake_node.hpp"

namespace hive {
namespace {

struct pause_fixture {
  /// The time that the node reports. It is far from this machine's clock, so a test can tell the two apart.
  static constexpr std::int64_t log_unix_ms = 5'000'000;

  result<v1::Queue> pause(std::vector<error> answers) {
    script.pause_answers = std::move(answers);
    auto settings = node.client_settings();
    settings.request_timeout_ms = 3'000;  // only a lost answer may time out, even on a busy machine
    settings.inflight_max = 1;
    return (*connect(settings))->pause_queue("payments");
  }

  test::fake_node node;
  test::node_script& script = node.script();
  const error lost{errc::none, {}, {}};
  const error missing{errc::not_found, "no such thing", {}};
};

TEST_CASE_METHOD(pause_fixture, "all tries of a change carry one id, and the time of the log") {
  script.log_unix_ms = log_unix_ms;
  REQUIRE(pause({lost}));
  const v1::CallIdentity first = script.pause_tries.front();
  CHECK(first.id().size() == 32);
  CHECK(first.sent_unix_ms() == Approx(log_unix_ms).margin(60'000));
  CHECK(script.pause_tries.at(1).SerializeAsString() == first.SerializeAsString());

  REQUIRE(pause({}));
  CHECK(script.pause_tries.back().id() != first.id());
}

TEST_CASE_METHOD(pause_fixture, "a refusal after a lost answer is recorded before the call returns") {
  script.log_unix_ms = log_unix_ms;
  CHECK(pause({lost, missing}).failure().message == missing.message);
  REQUIRE(script.closed_calls.size() == 1);
  CHECK(script.closed_calls.front().call().id() == script.pause_tries.front().id());
  CHECK(script.closed_calls.front().refusal().message() == missing.message);
}

TEST_CASE_METHOD(pause_fixture, "a try that arrived too late is sent again with a newer time") {
  script.log_unix_ms = log_unix_ms;
  REQUIRE(pause({{errc::unavailable, "too late", call_id_header}}));
  CHECK(script.pause_tries.at(1).id() == script.pause_tries.front().id());
  CHECK(script.pause_tries.at(1).sent_unix_ms() > script.pause_tries.front().sent_unix_ms());
}

TEST_CASE_METHOD(pause_fixture, "a last try that runs out of time does not hide the cause") {
  script.pause_answers = {{errc::unavailable, "repair the storage", {}}, lost};
  auto settings = node.client_settings();
  settings.request_timeout_ms = settings.total_timeout_ms = 3'000;
  const error failure = (*connect(settings))->pause_queue("payments").failure();
  CHECK(failure.code == errc::deadline_exceeded);  // that try may have taken effect
  CHECK_THAT(failure.message, Catch::EndsWith("in time (the try before: repair the storage)"));
}

}  // namespace
}  // namespace hive
