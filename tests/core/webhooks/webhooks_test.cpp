// Where events are posted to, and what becomes of posts that nobody takes.
#include <catch2/catch.hpp>
#include <string>

#include "core/checker/check.hpp"
#include "core/queries/queries.hpp"
#include "core/queries/webhook_views.hpp"
#include "tests/core/machine/machine_fixture.hpp"

using namespace hive;
using namespace hive::core;
using Catch::Contains;

namespace {

struct webhook_fixture : machine_fixture {
  v1::Outcome set(const std::string& url = "https://example.org/hook", const std::string& secret = "s") {
    v1::Command command;
    auto& webhook = *command.mutable_set_webhook()->mutable_webhook();
    webhook.set_name("chat");
    webhook.set_url(url);
    webhook.set_secret(secret);
    return apply(std::move(command));
  }
  /// A post of everything up to now.
  v1::Outcome post(std::uint32_t status, const std::string& error = {}) {
    v1::Command command;
    auto& note = *command.mutable_note_post();
    note.set_name("chat");
    note.set_from_cursor(webhook().cursor());
    note.set_cursor(rules_next_event() - 1);
    note.mutable_post()->set_events(2);
    note.mutable_post()->set_status(status);
    note.mutable_post()->set_error(error);
    return apply(std::move(command));
  }
  v1::Outcome resume(std::optional<std::uint64_t> after = {}) {
    v1::Command command;
    command.mutable_pause_webhook()->set_name("chat");
    if (after) command.mutable_pause_webhook()->set_after_seq(*after);
    return apply(std::move(command));
  }
  [[nodiscard]] v1::Webhook webhook() {
    rules.flush(tables);
    const auto all = list_webhooks(tables, {});
    REQUIRE(all);
    REQUIRE(all->webhooks_size() == 1);
    CHECK(check(tables).violations().empty());
    return all->webhooks(0);
  }
  [[nodiscard]] std::uint64_t rules_next_event() {
    rules.flush(tables);
    return summarize(tables).event_seq_last() + 1;
  }
};

}  // namespace

TEST_CASE("a new webhook begins with what comes, and its secret is in no list") {
  webhook_fixture hive;
  hive.created();
  const auto made = hive.set();
  REQUIRE(is_ok(made.status()));
  CHECK(made.webhook().secret() == "s");
  CHECK(hive.webhook().secret().empty());
  CHECK(hive.webhook().cursor() == 2);  // of the task; the one that tells of the webhook comes
  // Whoever changes it without naming a secret keeps the one that it has, and its place.
  CHECK(hive.set("https://example.org/other", "").webhook().secret() == "s");
  CHECK(hive.webhook().cursor() == 2);
}

TEST_CASE("an address must be one, without a password") {
  webhook_fixture hive;
  const auto [url, why] = GENERATE(
      Catch::Generators::table<std::string, std::string>({{"ftp://a", "must begin"},
                                                          {"https://", "must begin"},
                                                          {"https://a b", "without spaces"},
                                                          {"https://user:word@example.org/", "password"},
                                                          {"https://example.org/" + std::string(2'100, 'a'), "2048"}}));
  const auto refused = hive.set(url);
  CHECK(refused.status().field() == "webhook.url");
  CHECK_THAT(refused.status().message(), Contains(why));
}

TEST_CASE("a post that was taken moves the cursor, once") {
  webhook_fixture hive;
  hive.set();
  hive.created();
  const auto before = hive.webhook().cursor();
  REQUIRE(is_ok(hive.post(204).status()));
  CHECK(hive.webhook().cursor() == hive.rules_next_event() - 1);
  CHECK(hive.webhook().events_delivered() == 2);
  // Said by a node that led before.
  v1::Command late;
  late.mutable_note_post()->set_name("chat");
  late.mutable_note_post()->set_from_cursor(before);
  late.mutable_note_post()->set_cursor(before + 1);
  CHECK(hive.apply(late).status().code() == v1::ERROR_CODE_FAILED_PRECONDITION);
}

TEST_CASE("what nobody takes is tried again, later each time, and loses nothing") {
  webhook_fixture hive;
  hive.set();
  hive.created();
  const auto cursor = hive.webhook().cursor();
  std::int64_t pause = 0;
  for (int tries = 0; tries < 15; ++tries) {
    hive.post(tries % 2 == 0 ? 0 : 503, "refused");
    const auto next = hive.webhook().next_try_unix_ms() - hive.now;
    CHECK(next >= pause);
    CHECK(next <= 600'000);
    pause = next;
    hive.now += next;
  }
  CHECK(pause == 600'000);
  CHECK(hive.webhook().cursor() == cursor);
  CHECK(hive.webhook().failures() == 15);
  hive.post(200);
  CHECK(hive.webhook().failures() == 0);
  CHECK(hive.webhook().next_try_unix_ms() == 0);
  CHECK(hive.webhook().given_up().empty());
}

TEST_CASE("what is refused again and again is given up, and can be posted once more") {
  webhook_fixture hive;
  hive.set();
  hive.created();
  const auto cursor = hive.webhook().cursor();
  for (int tries = 0; tries < 8; ++tries) hive.post(422);
  REQUIRE(hive.webhook().given_up_size() == 1);
  CHECK(hive.webhook().cursor() > cursor);
  REQUIRE(is_ok(hive.resume(cursor).status()));
  CHECK(hive.webhook().cursor() == cursor);
  CHECK(hive.resume(hive.rules_next_event()).status().field() == "after_seq");
}

TEST_CASE("only refusals in a row give events up") {
  webhook_fixture hive;
  hive.set();
  hive.created();
  const auto cursor = hive.webhook().cursor();
  for (int tries = 0; tries < 7; ++tries) hive.post(500);
  for (int tries = 0; tries < 7; ++tries) hive.post(404);
  hive.post(0, "refused");
  hive.post(404);
  CHECK(hive.webhook().cursor() == cursor);
  CHECK(hive.webhook().given_up().empty());
}

TEST_CASE("an address that is gone, or silent for three days, pauses the webhook") {
  webhook_fixture hive;
  hive.set();
  const auto cursor = hive.webhook().cursor();
  const bool is_gone = GENERATE(true, false);
  if (is_gone) {
    hive.post(410);
  } else {
    hive.post(0, "no route");
    hive.now += 3LL * 24 * 3600 * 1000;
    hive.post(0, "no route");
  }
  CHECK(hive.event_names() == std::vector<std::string>{""});  // of no task, worker or plan: webhook.paused
  CHECK(hive.webhook().is_paused());
  CHECK_FALSE(hive.webhook().pause_text().empty());
  CHECK(hive.webhook().cursor() == cursor);
  REQUIRE(is_ok(hive.resume().status()));
  CHECK_FALSE(hive.webhook().is_paused());
}

TEST_CASE("the last twenty posts are kept") {
  webhook_fixture hive;
  hive.set();
  for (int i = 0; i < 50; ++i) hive.post(200);
  CHECK(hive.webhook().recent_size() == 20);
}

TEST_CASE("a retry waits as long as Retry-After asks, up to an hour, but never less than the backoff") {
  webhook_fixture hive;
  hive.set();
  const auto [asked_ms, waited_ms] = GENERATE(
      Catch::Generators::table<std::int64_t, std::int64_t>({{1, 1'000}, {30'000, 30'000}, {86'400'000, 3'600'000}}));
  v1::Command command;
  command.mutable_note_post()->set_name("chat");
  command.mutable_note_post()->mutable_post()->set_status(429);
  command.mutable_note_post()->mutable_post()->set_retry_after_ms(asked_ms);
  CHECK(hive.apply(command).webhook().next_try_unix_ms() == hive.now + waited_ms);
}

TEST_CASE("the status counts the events that were given up, and names a failing webhook") {
  webhook_fixture hive;
  hive.set();
  for (int tries = 0; tries < 9; ++tries) hive.post(422);
  v1::StatusResponse status;
  add_webhooks(hive.tables, status);
  REQUIRE(status.webhooks_size() == 1);
  CHECK(status.webhooks(0).events_given_up() == 2);
  CHECK(status.webhooks(0).state() == "failing");
}
