// Messages that hive words and stores: what members compare of them, and what happens to them when the level is raised.
#include "core/records/stored_text.hpp"

#include <catch2/catch.hpp>

#include "core/listing/error_groups.hpp"
#include "core/queries/queries.hpp"
#include "core/records/revision.hpp"
#include "tests/core/machine/machine_fixture.hpp"

using namespace hive;
using namespace hive::core;

namespace {

stored_text worded_as(const std::string& wording, const std::string& code = {}) {
  v1::Wording mark;
  mark.set_code(code);
  return {wording, &mark};
}

struct failure_fixture : machine_fixture {
  using machine_fixture::machine_fixture;

  /// A task that failed with a message of hive's.
  std::uint64_t timed_out() {
    v1::TaskSpec impatient = spec();
    impatient.mutable_timeouts()->set_queue_ms(10);
    const std::uint64_t task = created(impatient);
    now += 10;
    REQUIRE(is_ok(tick().status()));
    REQUIRE(status(task).reason() == v1::REASON_QUEUE_TIMEOUT);
    return task;
  }
  /// A task that failed with the message "boom".
  std::uint64_t failed_in_handler() {
    const std::uint64_t task = created();
    const v1::Worker worker = registered();
    REQUIRE(leased(worker) == std::vector{task});
    REQUIRE(is_ok(fail(worker, task, 1, false).status()));
    return task;
  }
  void replace_text(std::uint64_t task, const stored_text& text) {
    v1::TaskStatus changed = status(task);
    set_reason_text(changed, text);
    tables.put(table::task_status, key{}.u64(task), changed.SerializeAsString());
  }
  [[nodiscard]] std::string group(std::uint64_t task) const {
    return views::error_grouping{tables}.group_of(status(task));
  }
  [[nodiscard]] std::string revision(std::uint64_t task) const {
    return revision_of(tables, table::task_status, key{}.u64(task));
  }
  v1::BulkChange change_in_bulk(v1::BulkChange::Action action, const v1::ListTasksRequest& filter) {
    v1::Command command;
    command.mutable_start_bulk_change()->mutable_change()->set_action(action);
    *command.mutable_start_bulk_change()->mutable_change()->mutable_filter() = filter;
    const v1::Outcome outcome = apply(command);
    REQUIRE(is_ok(outcome.status()));
    return outcome.bulk_change();
  }
};

}  // namespace

TEST_CASE("the length of hive's wording does not decide how much of a user's text is kept") {
  const std::size_t bytes_max = GENERATE(0U, 40U, 256U, 4096U);
  const stored_text detail = user_text(std::string(5000, 'u'));
  const stored_text brief = worded_as("failed").followed_by(": ", detail).cut(bytes_max);
  const stored_text lengthy = worded_as(std::string(5000, 'w')).followed_by(": ", detail).cut(bytes_max);
  CHECK(brief == lengthy);
  CHECK(brief.user_part().size() >= bytes_max * 3 / 4);
  CHECK(lengthy.whole().size() == bytes_max);
  CHECK(detail.cut(bytes_max).whole().size() == bytes_max);
}

TEST_CASE("a message inside another keeps its code and the user's part") {
  const stored_text inner = worded_as("returned", "inner").followed_by(": ", user_text("no disk"));
  v1::PlanStatus plan;
  set_reason_text(plan, worded_as("step a failed", "outer").followed_by(": ", inner));
  CHECK(plan.reason_text() == "step a failed: returned: no disk");
  CHECK(reason_text_of(plan).user_part() == "no disk");
  CHECK(reason_text_of(plan).code() == "outer,inner");
  CHECK(worded_as("step a failed").followed_by(": ", {}).whole() == "step a failed");
  set_reason_text(plan, user_text("paused"));
  CHECK_FALSE(plan.has_reason_text_wording());
}

TEST_CASE("groups, revisions and the digest ignore hive's wording and notice a user's text") {
  const bool is_users = GENERATE(false, true);
  failure_fixture one;
  failure_fixture other;
  const std::uint64_t task = one.failed_in_handler();
  REQUIRE(other.failed_in_handler() == task);
  one.replace_text(task, worded_as("it broke").followed_by(": ", user_text("no disk")));
  other.replace_text(task, worded_as("the task failed").followed_by(": ", user_text(is_users ? "no key" : "no disk")));
  CHECK((one.group(task) != other.group(task)) == is_users);
  CHECK((one.revision(task) != other.revision(task)) == is_users);
  for (auto* member : {&one, &other}) REQUIRE(is_ok(member->retry(task).status()));  // keeps the past attempt's text
  CHECK((one.rules.digest() != other.rules.digest()) == is_users);
}

TEST_CASE("errors that hive worded are grouped by their code") {
  failure_fixture hive;
  const std::uint64_t task = hive.timed_out();
  const auto group_with = [&](const stored_text& text) {
    hive.replace_text(task, text);
    return hive.group(task);
  };
  CHECK(group_with(worded_as("exit code 3", "exit=3")) == group_with(worded_as("status was three", "exit=3")));
  CHECK(group_with(worded_as("it ended", "exit=3")) != group_with(worded_as("it ended", "exit=4")));
}

TEST_CASE("error groups outlast the raise, and a bulk change that is under way still finds its group") {
  failure_fixture hive{rules_level_min};
  const std::uint64_t by_hive = hive.timed_out();
  const std::uint64_t by_user = hive.failed_in_handler();
  hive.replace_text(by_hive, user_text(hive.status(by_hive).reason_text()));  // release 1.0.0 marked no text
  CHECK_FALSE(hive.status(by_hive).has_reason_text_wording());
  v1::ListTasksRequest filter;
  filter.set_error_group(hive.group(by_hive));
  hive.change_in_bulk(v1::BulkChange::ACTION_PURGE, filter);

  REQUIRE(is_ok(hive.raise_rules(rules_level_max).status()));
  CHECK(hive.group(hive.failed_in_handler()) == hive.group(by_user));
  REQUIRE(is_ok(hive.tick().status()));
  CHECK_FALSE(hive.has_task(by_hive));
  CHECK(hive.has_task(by_user));
  CHECK(hive.status(hive.timed_out()).has_reason_text_wording());
}

TEST_CASE("a bulk change counts refusals with different causes apart") {
  failure_fixture hive;
  v1::ListTasksRequest filter;
  filter.set_type("analysis");
  filter.add_states(v1::TASK_STATE_QUEUED);
  filter.add_states(v1::TASK_STATE_SCHEDULED);
  v1::TaskSpec later = machine_fixture::spec();
  later.set_delay_ms(1000);
  for (const v1::TaskSpec& spec : {machine_fixture::spec(), later, machine_fixture::spec()}) hive.created(spec);
  v1::GetBulkChangeRequest request;
  request.set_id(hive.change_in_bulk(v1::BulkChange::ACTION_PURGE, filter).id());
  REQUIRE(is_ok(hive.tick().status()));
  const auto found = get_bulk_change(hive.tables, request);
  REQUIRE(found);
  REQUIRE(found->change().refusals_size() == 2);
  CHECK(found->change().refusals(0).count() == 2);
  CHECK(found->change().refusals(1).count() == 1);
}

TEST_CASE("a client cannot mark the message of its event as hive's") {
  failure_fixture hive;
  v1::Command command;
  v1::TaskEvent& event = *command.mutable_publish_event()->mutable_task();
  event.set_name("mine");
  set_message(event, worded_as("my text"));
  REQUIRE(is_ok(hive.apply(command).status()));
  CHECK(message_of(hive.out.events.at(0).task()) == user_text("my text"));
}
