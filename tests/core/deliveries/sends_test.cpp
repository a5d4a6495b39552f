// Signals that a function sends to any task, at once or with a delay.
#include <algorithm>
#include <catch2/catch.hpp>
#include <string>

#include "tests/core/deliveries/deliveries_fixture.hpp"

namespace hive::core {
namespace {

struct delayed_fixture : deliveries_fixture {
  /// Returns the message's task.
  std::uint64_t send_in_an_hour(std::uint64_t from, std::uint64_t to, const std::string& value = "1") {
    v1::TaskReport made = message(from, step_named("send" + std::to_string(++sends)), to, value);
    made.mutable_record()->mutable_deliver()->set_delay_ms(hour_ms);
    const std::string sent_as = recorded(from, made).value();
    const std::uint64_t id = out.events.at(out.events.size() - 2).task().task_id();
    REQUIRE(sent_as == id_json(id));
    return id;
  }
  int sends = 0;
};

}  // namespace

TEST_CASE_METHOD(deliveries_fixture, "a repeated send starts its receiver and signals it once") {
  const auto sender = run();
  for (const char* const value : {"1", "2", "1"}) sent(sender, message(sender, step_named(value), 0, value));
  const auto receiver = take().at(0).task_id();
  CHECK(texts(receiver) == entry_texts{"signal say=1", "signal say#2=2"});
  CHECK(entries(receiver).at(0).by() == "run " + named(sender));
  CHECK(entries(sender).at(0).value() == id_json(receiver));
}

TEST_CASE_METHOD(deliveries_fixture, "a run can send to itself, but not ask itself") {
  const auto id = run(holder_spec());
  sent(id, message(id, step_named("send"), 0));
  CHECK_THAT(recorded(id, message(id, ask_named(), 0)).message(), Catch::Contains("cannot ask itself"));
  CHECK(texts(id) == entry_texts{"signal say=1", "step send=" + id_json(id), "ask say failed"});
}

TEST_CASE_METHOD(deliveries_fixture, "a message that its receiver cannot take fails its entry") {
  const auto sender = run();
  const auto receiver = run(holder_spec());
  const v1::JournalKey entry = GENERATE(step_named("send"), ask_named());
  v1::TaskReport made = message(sender, entry, 0);
  SECTION("it does not exist") { made = message(sender, entry, receiver + 1); }
  SECTION("it has ended") {
    finish(receiver);
    made = message(sender, entry, receiver);
  }
  SECTION("it has another type") { made.mutable_record()->mutable_deliver()->mutable_start()->set_type("other"); }
  SECTION("the value is not JSON") { made = message(sender, entry, 0, "{"); }
  CHECK(recorded(sender, made).error().type() == "Undeliverable");
  CHECK(texts(receiver).empty());
}

TEST_CASE_METHOD(deliveries_fixture, "a message with the wrong times is refused") {
  const auto id = run();
  v1::TaskReport made = message(id, ask_named(), 0);
  made.mutable_record()->mutable_deliver()->set_delay_ms(-1);
  CHECK(refusal_of(id, made) == "invalid_argument record.deliver.delay_ms");
  *made.mutable_record()->mutable_key() = step_named("send");
  CHECK(refusal_of(id, made) == "invalid_argument record.deliver.delay_ms");
  made.mutable_record()->mutable_deliver()->set_timeout_ms(1);
  CHECK(refusal_of(id, made) == "invalid_argument record.deliver.timeout_ms");
  CHECK(refusal_of(id, wait_report(id, ask_named(), 1)) == "invalid_argument record.deliver");
}

TEST_CASE_METHOD(delayed_fixture, "a message stays within the scope of its sender's plan, also after a delay") {
  v1::Command command = create_command(document({{"a"}}));
  command.mutable_caller()->set_name("token shop");
  for (const char* const type : {"function", "t"}) command.mutable_caller()->mutable_scope()->add_task_types(type);
  command.mutable_caller()->mutable_scope()->add_queues("default");
  adopt(applied(command));
  const auto sender = take().at(0).task_id();
  const auto later = send_in_an_hour(sender, 0);
  v1::TaskSpec elsewhere = holder_spec();
  elsewhere.set_queue("private");
  const auto outsider = run(elsewhere);
  CHECK_THAT(recorded(sender, message(sender, step_named("id"), outsider)).message(), Catch::Contains("scope"));
  CHECK_THAT(recorded(sender, message(sender, ask_named(), 0)).message(), Catch::Contains("scope"));
  pass(hour_ms);
  CHECK_THAT(task(later).reason_text(), Catch::Contains("scope"));
  CHECK(texts(outsider).empty());
}

TEST_CASE_METHOD(delayed_fixture, "delayed messages outlive their sender, keep their order and can be canceled") {
  const auto sender = run();
  const auto first = send_in_an_hour(sender, 0, "1");
  cancel_task(send_in_an_hour(sender, 0, "2"));
  send_in_an_hour(sender, 0, "3");
  finish(sender);
  purge_task(sender);
  pass(hour_ms - 1);
  CHECK(take().empty());
  CHECK_THAT(explanation(first), Catch::Contains("delayed signal"));
  CHECK(code_of(signal(first, "say")) == errc::failed_precondition);
  pass(1);
  const auto receiver = take().at(0).task_id();
  CHECK(texts(receiver) == entry_texts{"signal say=1", "signal say#2=3"});
  CHECK(task(first).state() == v1::TASK_STATE_COMPLETED);
  CHECK(code_of(apply(rerun_command(first, ""))) == errc::failed_precondition);
  finish_after(receiver, 2);
  expect_no_message_rows();
}

TEST_CASE_METHOD(delayed_fixture, "a delayed message holds the files that it names") {
  const auto later = send_in_an_hour(run(), 0, R"({"$file":")" + std::string(64, 'a') + R"(","bytes":1})");
  CHECK(tables.size(table::file_owner) == 1);
  cancel_task(later);
  purge_task(later);
  CHECK(tables.size(table::file_owner) == 0);
}

TEST_CASE_METHOD(delayed_fixture, "a delayed message waits until an operator continues its entity") {
  const auto entity = tell();
  idle(entity, 1);
  const auto later = send_in_an_hour(run(), 0, "2");
  cancel_task(entity);
  pass(hour_ms);
  CHECK(task(later).reason() == v1::REASON_RETRY_BACKOFF);
  take();
  confirm(entity);
  for (int i = 0; i < 12; ++i) pass(hour_ms);
  retried(entity);
  pass(hour_ms);
  CHECK(texts(entity) == entry_texts{"signal say=1", "signal say#2=2"});
  CHECK(failures().empty());
}

TEST_CASE_METHOD(delayed_fixture, "an undeliverable delayed message is a failure that an operator can retry") {
  const auto receiver = run();
  const auto later = send_in_an_hour(run(), receiver);
  raise_error(receiver);
  pass(hour_ms);
  CHECK(task(later).reason() == v1::REASON_UNDELIVERABLE);
  retried(receiver);
  retried(later);
  pass(0);
  CHECK(texts(receiver) == entry_texts{"signal say=1"});
  CHECK(failures().empty());
}

TEST_CASE_METHOD(deliveries_fixture, "sends wait in their order for an entity that is stopping or canceled") {
  const auto entity = tell();
  idle(entity, 1);
  const auto sender = run();
  const auto arrives = [&](const char* value) {
    return is_closed(recorded(sender, message(sender, step_named(value), 0, value)));
  };
  cancel_task(entity);
  CHECK_FALSE(arrives("3"));
  take();
  confirm(entity);
  CHECK_FALSE(arrives("3"));
  CHECK_THAT(task(sender).journal().parking().message(), Catch::Contains("task retry " + named(entity)));
  retried(entity);
  for (int i = 0; i < 2; ++i) CHECK_FALSE(arrives("2"));
  CHECK_THAT(recorded(sender, message(sender, ask_named(), entity)).message(), Catch::Contains("still waits"));
  CHECK(arrives("3"));
  CHECK(arrives("2"));
  CHECK(texts(entity) == entry_texts{"signal say=1", "signal say#2=3", "signal say#3=2"});
  CHECK_FALSE(task(sender).journal().has_parking());
}

TEST_CASE_METHOD(deliveries_fixture, "a send waits for room in the queue of the task that it starts") {
  const auto sender = run();
  v1::Command command;
  command.mutable_set_queue()->mutable_queue()->set_name("default");
  command.mutable_set_queue()->mutable_queue()->set_max_queued(1);
  applied(command);
  *command.mutable_create_task()->mutable_spec() = of_type("function");
  applied(command);
  CHECK_THAT(recorded(sender, message(sender, step_named("send"), 0)).message(), Catch::Contains("is full"));
  suspend(sender, {step_named("send")});
  pass(hour_ms);
  take();
  CHECK(recorded(sender, message(sender, step_named("send"), 0)).outcome() == v1::JournalEntry::OUTCOME_COMPLETED);
}

TEST_CASE_METHOD(deliveries_fixture, "a task that a send starts names the worker, and passes its creator on") {
  v1::Command command;
  *command.mutable_create_task()->mutable_spec() = of_type("function");
  command.set_by("user ann");
  const auto sender = applied(command).id();
  take();
  sent(sender, message(sender, step_named("first"), 0));
  const auto created =
      std::ranges::find_if(out.events, [](const v1::Event& one) { return one.task().name() == "task.created"; });
  REQUIRE(created != out.events.end());
  CHECK(created->called_by().worker_id() == task(sender).worker_id());
  sent(sender, message(sender, step_named("second"), 0));
  CHECK(task(finish_after(take().at(0).task_id(), 1)).created_by() == "user ann");
}

}  // namespace hive::core
