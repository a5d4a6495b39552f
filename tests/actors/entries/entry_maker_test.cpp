// A node that makes entries and one that applies them, with the writer's part played by hand: both have the same
// tables, and free slots are what those leave, whatever becomes of the entries.
#include "actors/entries/entry_maker.hpp"

#include <deque>

#include "actors/entries/level_check.hpp"
#include "core/state/assignment_size.hpp"
#include "core/state/rules_level.hpp"
#include "core/tables/keys.hpp"
#include "tests/actors/fixture.hpp"
#include "tests/actors/poison.hpp"
#include "tests/core/model/command_generator.hpp"
#include "tests/core/model/task_model.hpp"
#include "tests/core/plans/flagged_plans.hpp"
#include "tests/temporary_folder.hpp"

namespace hive {
namespace {

using commitment = entry_maker::commitment;

v1::Command create_command(const std::string& key = {}) {
  v1::Command command;
  command.mutable_create_task()->mutable_spec()->set_type("noop");
  test::poison::set_key(*command.mutable_create_task()->mutable_spec(), key);
  return command;
}

v1::CommandBatch batch_of(const std::string& payload) {
  v1::CommandBatch batch;
  REQUIRE(batch.ParseFromString(payload.substr(core::entry_head_bytes)));
  return batch;
}

std::string payload_of(const v1::CommandBatch& batch) {
  return std::string(core::entry_head_bytes, '\0') + batch.SerializeAsString();
}

struct entry_fixture : test::node_fixture {
  explicit entry_fixture(commitment when = commitment::by_majority) : commits(when) {
    context->config.node.data_dir = folder.path().string();
    context->now_unix_ms = context->steady_ms = [this] { return now_ms; };
    session = system.spawn(test::recording_session, std::make_shared<test::session_inbox>());
    sessions.push_back(session);
    REQUIRE(follower.load());
    lead();
  }

  /// Anew: what is in flight is given up.
  void lead() {
    flight.clear();
    REQUIRE(leader.load());
    leader.keep_time(true);
    maker.emplace(context, leader, commits);
  }
  void make(std::vector<v1::Command> commands, core::table_transaction& tables) {
    auto request = std::make_shared<ledger_request>();
    if (commands.at(0).has_register_worker()) request->session_actor = caf::actor_cast<caf::strong_actor_ptr>(session);
    request->commands = std::move(commands);
    std::vector<pending_write> batch;
    batch.push_back({std::move(request), {}});
    REQUIRE(maker->make(batch, std::nullopt, core::rules_level_max, tables));
  }
  /// A cycle that makes an entry for a majority.
  void propose(std::vector<v1::Command> commands) {
    const auto transaction = store.write();
    make(std::move(commands), *transaction);
    flight.push_back(maker->take_payload());
    REQUIRE(transaction->commit());
    maker->settle();
  }
  /// A cycle in which the oldest one is committed; the follower applies it too.
  entry_result commit() {
    REQUIRE(maker->is_oldest(flight.front()));
    const auto transaction = store.write();
    maker->commit_oldest(*transaction);
    REQUIRE(transaction->commit());
    follow(flight.front());
    flight.pop_front();
    REQUIRE((store.tables() == follower_store.tables()));
    REQUIRE(follower.state().digest == leader.state().digest);
    return std::move(leader.take_applied().at(0));
  }
  void follow(const std::string& payload) {
    const auto transaction = follower_store.write();
    follower.apply(++index, payload, *transaction);
    REQUIRE(transaction->commit());
  }
  entry_result write(v1::Command command) {
    propose({std::move(command)});
    return commit();
  }
  /// A cycle of a node alone.
  void write_alone(v1::Command command, bool fails) {
    const auto transaction = store.write();
    make({std::move(command)}, *transaction);
    maker->commit_oldest(*transaction);
    static_cast<void>(leader.take_applied());
    if (fails) return roll_back();
    REQUIRE(transaction->commit());
    maker->settle();
  }
  void roll_back() {
    static_cast<void>(maker->roll_back());
    REQUIRE(leader.load());
    maker->reload();
  }

  /// What the tables and the book leave of each worker's slots, and what the book would offer: the same.
  void check_credit() {
    const credit_book& book = maker->book();
    std::map<std::uint64_t, std::uint32_t> held;
    store.tables().scan(core::table::lease, {}, [&](std::string_view at, std::string_view) {
      ++held[core::read_u64(at, 0)];
      return true;
    });
    std::map<std::uint64_t, std::uint32_t> free;
    store.tables().scan(core::table::worker, {}, [&](std::string_view, std::string_view bytes) {
      v1::Worker record;
      REQUIRE(record.ParseFromString(std::string{bytes}));
      const auto figures = book.find({record.id()});
      if (!figures) return true;
      REQUIRE(figures->used == held[record.id()] + figures->stopping.size());
      const bool has_credit = record.state() == v1::WORKER_STATE_ACTIVE && record.spec().slots() > figures->used;
      if (has_credit) free[record.id()] = record.spec().slots() - figures->used;
      return true;
    });
    std::map<std::uint64_t, std::uint32_t> offered;
    for (const auto& offer : book.plan(1'000'000, [](worker_id) { return true; }))
      offered[offer.worker.value] = offer.slots;
    REQUIRE(offered == free);
    seen_free += free.size();
  }

  v1::Command register_command(const std::string& name = "w", std::uint32_t slots = 2) {
    v1::Command command;
    v1::WorkerSpec& spec = *command.mutable_register_worker()->mutable_spec();
    spec.set_name(name);
    spec.set_slots(slots);
    spec.set_incarnation(++incarnation);
    return command;
  }
  /// Ten workers, and the commands for more payloads than an entry leases.
  std::vector<v1::Command> prepare_large_tasks() {
    for (int i = 0; i < 10; ++i) write(register_command("w" + std::to_string(i), 8));
    v1::Command large = create_command();
    large.mutable_create_task()->mutable_spec()->set_payload(std::string(1 << 20, '1'));
    return {40, large};
  }
  [[nodiscard]] std::uint64_t leases() const { return store.tables().size(core::table::lease); }

  const commitment commits;
  const worker_id worker{make_id(1, 1)};  // the first one
  test::temporary_folder folder;
  std::uint64_t incarnation = 0;
  std::int64_t now_ms = 1'000'000;
  caf::actor session;
  entry_machine leader{context};
  std::optional<entry_maker> maker;
  std::deque<std::string> flight;
  test::memory_store follower_store;
  entry_machine follower{context};
  std::uint64_t index = 0;
  std::uint64_t seen_free = 0;
};

}  // namespace

TEST_CASE_METHOD(entry_fixture, "an entry sees those in flight before it, and the tables see none of them") {
  write(register_command("w", 1));
  const core::memory_tables before = store.tables();
  propose({create_command("same")});
  propose({create_command("same"), create_command("other")});
  CHECK((store.tables() == before));
  const entry_result first = commit();
  CHECK(first.effects.assignments.size() == 1);
  CHECK(store.tables().size(core::table::task_status) == 1);
  const entry_result second = commit();
  CHECK(second.writes.at(0).outcomes.at(0).is_replay());
  CHECK(second.effects.assignments.empty());  // the slot is taken
  CHECK(store.tables().size(core::table::task_status) == 2);
}

TEST_CASE_METHOD(entry_fixture,
                 "an entry leaves requests to the next one once it has copied enough, or fills the store") {
  constexpr std::size_t payload_bytes = 500'000;
  v1::Command command;
  v1::ScheduleSpec& spec = *command.mutable_set_schedule()->mutable_spec();
  spec.set_name("large");
  spec.add_cron("0 0 * * *");
  *spec.mutable_task() = create_command().create_task().spec();
  spec.mutable_task()->set_payload(std::string(payload_bytes, '1'));
  const v1::Outcome made = write(command).writes.at(0).outcomes.at(0);
  REQUIRE(made.status().message().empty());
  command.mutable_fire_schedule()->set_schedule_id(made.schedule().id());
  command.mutable_fire_schedule()->set_is_by_hand(true);

  std::size_t expected = 9;  // the first to pass 4 MiB
  SECTION("with room") {}
  SECTION("near the leader's limit") {
    store.set_room(payload_bytes * 5 / 2);
    expected = 3;
  }
  SECTION("near the followers' limit") {
    // Their report does not include the entry with the schedule yet.
    maker->note_peers_spare_bytes(payload_bytes * 5 / 2);
    expected = 2;
  }
  std::vector<pending_write> batch(20);
  for (pending_write& one : batch) {
    one.request = std::make_shared<ledger_request>();
    one.request->commands = {command};
  }
  REQUIRE(maker->make(batch, std::nullopt, core::rules_level_max, *store.write()));
  flight.push_back(maker->take_payload());
  CHECK(commit().writes.size() == expected);
  CHECK(store.tables().size(core::table::task_status) == expected);
  CHECK(batch.size() == 20 - expected);
}

TEST_CASE_METHOD(entry_fixture, "a call of a definition waits for room, and holds up only its own task's reports") {
  write(register_command());
  propose({create_command("caller"), create_command("other")});
  const auto assignments = commit().effects.assignments;
  std::vector<pending_write> batch(1);
  batch[0].request = std::make_shared<ledger_request>();
  for (const std::size_t task : {0U, 0U, 1U}) {
    v1::Command& command = batch[0].request->commands.emplace_back();
    command.set_reporting_worker_id(worker.value);
    command.mutable_report()->set_task_id(assignments.at(task).message.task_id());
    command.mutable_report()->set_attempt(1);
    command.mutable_report()->mutable_completed();
  }
  batch[0].request->commands[0].mutable_report()->mutable_record()->mutable_call()->set_definition("large");
  REQUIRE(
      maker->make(batch, error{errc::resource_exhausted, "full", "storage"}, core::rules_level_max, *store.write()));
  flight.push_back(maker->take_payload());
  const std::vector<v1::Outcome> outcomes = commit().writes.at(0).outcomes;
  CHECK(outcomes.at(0).status().code() == v1::ERROR_CODE_RESOURCE_EXHAUSTED);
  CHECK(outcomes.at(1).status().code() == v1::ERROR_CODE_RESOURCE_EXHAUSTED);
  CHECK(outcomes.at(2).state() == v1::TASK_STATE_COMPLETED);
}

TEST_CASE_METHOD(entry_fixture, "entries in flight are bounded in number, in bytes, and by the room of the store") {
  for (std::size_t i = 0; i < entry_maker::flight_entries_max; ++i) {
    REQUIRE(maker->has_room());
    propose({create_command()});
  }
  CHECK_FALSE(maker->has_room());
  while (!flight.empty()) commit();
  v1::Command large = create_command();
  large.mutable_create_task()->mutable_spec()->set_payload(std::string(1 << 20, '1'));
  propose({large});
  CHECK(maker->has_room());
  store.set_room(1 << 20);
  CHECK_FALSE(maker->has_room());
  commit();
  CHECK(maker->has_room());  // whether for new work, the store says now
  store.set_room(1 << 30);
  propose({entry_maker::flight_bytes_max >> 20, large});
  CHECK_FALSE(maker->has_room());
}

TEST_CASE_METHOD(entry_fixture, "a command whose rule throws on the leader is not executed by others") {
  propose({create_command("before"), create_command("poison"), create_command("behind")});
  const v1::CommandBatch batch = batch_of(flight.front());
  REQUIRE(batch.verdict().failed_rules_size() == 1);
  const auto place = static_cast<int>(batch.verdict().failed_rules(0).command());
  CHECK(batch.commands(place).create_task().spec().idempotency_key() == "poison");
  // The follower's rule would throw too, and stop it.
  const entry_result entry = commit();
  CHECK(entry.writes.at(0).outcomes.at(1).status().code() == v1::ERROR_CODE_INTERNAL);
  CHECK(follower_store.tables().size(core::table::task_status) == 2);
}

TEST_CASE_METHOD(entry_fixture, "a rule that throws only on a follower stops that one") {
  v1::CommandBatch batch;
  batch.add_commands()->mutable_raise_rules()->set_level(core::rules_level_max);  // poison needs unique keys
  *batch.add_commands() = create_command("poison");
  batch.mutable_verdict();
  CHECK_THROWS_WITH(follow(payload_of(batch)), Catch::Contains("entry 1 of the log succeeded on the leader"));
}

TEST_CASE_METHOD(entry_fixture,
                 "a follower finishes no entry on stale caches, or with a verdict that it cannot follow") {
  v1::CommandBatch batch;
  *batch.add_commands() = create_command();
  SECTION("its caches were given up") { follower.unload(); }
  SECTION("the verdict names no command") { batch.mutable_verdict()->add_failed_rules()->set_command(1); }
  CHECK_THROWS_AS(follow(payload_of(batch)), core::broken_invariant);
  CHECK(follower.applied().empty());
}

TEST_CASE("a session whose connection is gone does not come back with a cycle that fails at once") {
  entry_fixture alone{commitment::with_cycle};
  alone.write_alone(alone.register_command(), false);
  alone.maker->suspend(alone.worker, {1});
  alone.roll_back();
  alone.write_alone(create_command(), false);
  CHECK(alone.leases() == 0);
}

TEST_CASE_METHOD(entry_fixture,
                 "a worker gets nothing once the connection of its session, and of no older one, is gone") {
  write(register_command());
  write(register_command());
  maker->suspend(worker, {1});
  write(create_command());
  CHECK(leases() == 1);
  write(register_command());  // another process: the task is queued again, and leased
  CHECK(leases() == 1);
  maker->suspend(worker, {3});
  write(create_command());
  CHECK(leases() == 1);
  write(register_command());
  CHECK(leases() == 2);
}

TEST_CASE_METHOD(entry_fixture, "an entry leases up to a size, and says that more is left") {
  propose(prepare_large_tasks());
  commit();
  CHECK(leases() == core::entry_assignment_bytes_max >> 20);
  CHECK(maker->has_more());
}

TEST_CASE_METHOD(entry_fixture, "a limit with room for one task causes one offer, however many workers are idle") {
  for (int i = 0; i < 40; ++i) write(register_command("w" + std::to_string(i)));
  v1::Command set;
  set.mutable_set_limit()->mutable_limit()->set_name("db");
  set.mutable_set_limit()->mutable_limit()->set_max_running(1);
  write(set);
  v1::Command limited = create_command();
  v1::LimitUse& use = *limited.mutable_create_task()->mutable_spec()->add_limits();
  use.set_name("db");
  use.set_units(1);
  propose({100, limited});
  CHECK(batch_of(flight.front()).commands_size() == 101);
  commit();
  CHECK(leases() == 1);
  // The smaller rounds that follow still fill every slot in one entry.
  set.mutable_set_limit()->mutable_limit()->set_max_running(0);
  write(set);
  CHECK(leases() == 80);
}

TEST_CASE("a follower has the tables of its leader, and free slots are those that they leave, through random lives") {
  std::uint64_t seen_free = 0;
  std::uint64_t given_up = 0;
  for (std::uint64_t seed = 1; seed <= 200; ++seed) {
    INFO("seed " << seed);
    entry_fixture one;
    test::random_source random{seed};
    test::task_model model{one.context->limits};
    test::command_generator generator{random, model, true, true};
    for (int i = 0; i < 120; ++i) {
      if (one.maker->has_room() && (one.flight.empty() || random.is_one_in(2))) {
        auto command = generator.next();
        test::set_plan_flags(command);
        one.now_ms = std::max(one.now_ms, command.time_unix_ms());
        one.propose({command});
      } else if (random.is_one_in(16)) {
        given_up += one.flight.size();
        one.lead();
      } else {
        // The model only knows what there is to make commands about.
        const v1::CommandBatch batch = batch_of(one.flight.front());
        for (const auto& applied : batch.commands()) model.apply(applied);
        one.commit();
      }
      if (one.flight.empty()) one.check_credit();
    }
    seen_free += one.seen_free;
  }
  CHECK(seen_free > 500);
  CHECK(given_up > 500);
}

TEST_CASE("free slots of a node alone are those that the tables leave, also when cycles fail") {
  std::uint64_t seen_free = 0;
  for (std::uint64_t seed = 1; seed <= 100; ++seed) {
    INFO("seed " << seed);
    entry_fixture one{commitment::with_cycle};
    test::random_source random{seed};
    test::task_model model{one.context->limits};
    test::command_generator generator{random, model, true, true};
    for (int i = 0; i < 60; ++i) {
      auto command = generator.next();
      test::set_plan_flags(command);
      one.now_ms = std::max(one.now_ms, command.time_unix_ms());
      const bool fails = random.is_one_in(8);
      one.write_alone(command, fails);
      if (!fails) model.apply(command);
      one.check_credit();
    }
    seen_free += one.seen_free;
  }
  CHECK(seen_free > 500);
}

TEST_CASE("a command with a field of a later rules level is refused before it enters the log") {
  v1::Command command;
  v1::Definition& definition = *command.mutable_remember_call()->mutable_record()->add_outcomes()->mutable_definition();
  CHECK_FALSE(check_against_level(command, core::rules_level_min));
  definition.set_refusal("old");
  const auto refusal = check_against_level(command, core::rules_level_min);
  REQUIRE(refusal);
  CHECK(refusal->code == errc::failed_precondition);
  CHECK_THAT(refusal->field, Catch::Contains("refusal"));
  CHECK_FALSE(check_against_level(command, core::rules_level_max));
}

}  // namespace hive
