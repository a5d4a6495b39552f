// Free slots are what the tables leave, whatever becomes of the entries: made here and applied, given up here and
// applied all the same, or lost with a transaction that failed.
#include "actors/writer/entry_machine.hpp"

#include "core/machine/rules_level.hpp"
#include "core/tables/keys.hpp"
#include "core/workers/assignment_size.hpp"
#include "tests/actors/fixture.hpp"
#include "tests/core/model/command_generator.hpp"
#include "tests/core/model/task_model.hpp"

namespace hive {
namespace {

constexpr std::size_t payload_head_bytes = 16;

enum class fate : std::uint8_t { applied, given_up, failed };

/// An entry machine over a store in memory, and the writer's part played by hand.
struct entry_fixture : test::node_fixture {
  entry_fixture() {
    context->now_unix_ms = context->steady_ms = [this] { return now_ms; };
    session = system.spawn(test::recording_session, std::make_shared<test::session_inbox>());
    sessions.push_back(session);
    REQUIRE(machine.load());
    machine.keep_time(true);
    machine.know_rules(core::rules_level_max);
  }

  /// A cycle with this command and the offers that follow. The commands of its entries, unless it failed.
  std::vector<v1::Command> cycle(const v1::Command& command, entry_machine::placement where, fate what) {
    std::vector<v1::Command> commands;
    auto request = std::make_shared<ledger_request>();
    request->commands.push_back(command);
    if (command.has_register_worker()) request->session_actor = caf::actor_cast<caf::strong_actor_ptr>(session);
    std::vector<pending_write> batch;
    batch.push_back({std::move(request), {}, {}, {}});
    const auto transaction = store.write();
    machine.begin(*transaction);
    for (bool is_first = true; machine.make_entry(std::exchange(batch, {}), where, std::nullopt); is_first = false) {
      const std::string payload = machine.entry_payload();
      v1::CommandBatch made;
      REQUIRE(made.ParseFromString(payload.substr(payload_head_bytes)));
      commands.insert(commands.end(), made.commands().begin(), made.commands().end());
      if (is_first && what == fate::given_up) static_cast<void>(machine.drop_entry());
      machine.apply(++index, payload);
    }
    machine.flush();
    if (what == fate::failed) {
      static_cast<void>(machine.roll_back());
      REQUIRE(machine.load());
      return {};
    }
    REQUIRE(transaction->commit());
    machine.settle();
    static_cast<void>(machine.take_effects());
    static_cast<void>(machine.take_finished());
    return commands;
  }

  /// What the tables and the book leave of each worker's slots, and what the book would offer: the same.
  void check_credit() {
    const credit_book& book = machine.book();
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
    for (const auto& offer : book.plan(1'000'000, 1'000'000, [](worker_id) { return true; }))
      offered[offer.worker.value] = offer.slots;
    REQUIRE(offered == free);
    seen_free += free.size();
  }

  void register_worker(const std::string& name = "w", std::uint32_t slots = 2) {
    v1::Command command;
    v1::WorkerSpec& spec = *command.mutable_register_worker()->mutable_spec();
    spec.set_name(name);
    spec.set_slots(slots);
    spec.set_incarnation(++incarnation);
    cycle(command, entry_machine::placement::later, fate::applied);
  }
  void create_task() {
    v1::Command command;
    command.mutable_create_task()->mutable_spec()->set_type("noop");
    cycle(command, entry_machine::placement::later, fate::applied);
  }

  const worker_id worker{make_id(1, 1)};  // the first one
  std::uint64_t incarnation = 0;
  std::int64_t now_ms = 1'000'000;
  caf::actor session;
  entry_machine machine{context};
  std::uint64_t index = 0;
  std::uint64_t seen_free = 0;
};

}  // namespace

TEST_CASE_METHOD(entry_fixture, "an end frees its slot although its entry was given up before it was applied") {
  register_worker();
  create_task();
  REQUIRE(machine.book().find(worker)->used == 1);
  v1::Command end;
  end.set_reporting_worker_id(worker.value);
  end.mutable_report()->set_task_id(make_id(1, 1));
  end.mutable_report()->set_attempt(1);
  end.mutable_report()->mutable_completed();
  cycle(end, entry_machine::placement::later, fate::given_up);
  CHECK(machine.book().find(worker)->used == 0);
  create_task();
  CHECK(machine.book().find(worker)->used == 1);
}

TEST_CASE_METHOD(entry_fixture,
                 "a session whose connection is gone does not come back with a cycle that fails at once") {
  register_worker();
  machine.suspend(worker, {1});
  static_cast<void>(machine.roll_back());
  REQUIRE(machine.load());
  create_task();
  CHECK(store.tables().size(core::table::lease) == 0);
}

TEST_CASE_METHOD(entry_fixture,
                 "a worker gets nothing once the connection of its session, and of no older one, is gone") {
  register_worker();
  register_worker();
  machine.suspend(worker, {1});
  create_task();
  CHECK(store.tables().size(core::table::lease) == 1);
  register_worker();  // another process: the task is queued again, and leased
  CHECK(store.tables().size(core::table::lease) == 1);
  machine.suspend(worker, {3});
  create_task();
  CHECK(store.tables().size(core::table::lease) == 1);
  register_worker();
  CHECK(store.tables().size(core::table::lease) == 2);
}

TEST_CASE_METHOD(entry_fixture, "an entry leases up to the same size on the node that made it and on others") {
  const bool is_own = GENERATE(true, false);
  for (int i = 0; i < 10; ++i) register_worker("w" + std::to_string(i), 8);
  const auto request = std::make_shared<ledger_request>();
  for (int i = 0; i < 40; ++i) {
    v1::TaskSpec& spec = *request->commands.emplace_back().mutable_create_task()->mutable_spec();
    spec.set_type("noop");
    spec.set_payload(std::string(1 << 20, '1'));
  }
  std::vector<pending_write> batch;
  batch.push_back({request, {}, {}, {}});
  const auto transaction = store.write();
  machine.begin(*transaction);
  REQUIRE(machine.make_entry(std::move(batch), entry_machine::placement::later, std::nullopt));
  const std::string payload = machine.entry_payload();
  if (!is_own) static_cast<void>(machine.drop_entry());
  machine.apply(++index, payload);
  CHECK(transaction->size(core::table::lease) == core::entry_assignment_bytes_max >> 20);
}

TEST_CASE("free slots are those that the tables leave, through random lives") {
  std::uint64_t seen_free = 0;
  for (std::uint64_t seed = 1; seed <= 200; ++seed) {
    INFO("seed " << seed);
    entry_fixture one;
    test::random_source random{seed};
    test::task_model model{one.context->limits};
    test::command_generator generator{random, model, true, true};
    const auto where = seed % 2 == 0 ? entry_machine::placement::at_once : entry_machine::placement::later;
    for (int i = 0; i < 60; ++i) {
      const auto command = generator.next();
      one.now_ms = std::max(one.now_ms, command.time_unix_ms());
      const auto what = random.is_one_in(8) ? fate::failed : random.is_one_in(8) ? fate::given_up : fate::applied;
      // The model only knows what there is to make commands about.
      for (const auto& applied : one.cycle(command, where, what)) model.apply(applied);
      one.check_credit();
    }
    seen_free += one.seen_free;
  }
  CHECK(seen_free > 1'000);
}

}  // namespace hive
