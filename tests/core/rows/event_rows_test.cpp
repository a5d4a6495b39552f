#include "core/records/event_rows.hpp"

#include <catch2/catch.hpp>
#include <limits>
#include <stdexcept>
#include <string>
#include <vector>

#include "core/checker/check.hpp"
#include "core/queries/history.hpp"
#include "core/queries/queries.hpp"
#include "core/records/event_row_format.hpp"
#include "tests/core/machine/forwarding_tables.hpp"
#include "tests/core/machine/machine_fixture.hpp"

namespace hive::core {
namespace {

/// Keeps a copy of every event, to compare the table with.
class event_history : public machine_fixture {
 public:
  using machine_fixture::machine_fixture;

  /// Makes five events for each task, and one of `data_bytes` after every tenth.
  void run_tasks(int count, std::size_t data_bytes = 0) {
    if (worker_.id() == 0) {
      worker_ = registered();
      keep_events();
    }
    for (int i = 0; i < count; ++i) {
      const auto task = created(spec(i % 3 == 0 ? "a" : "b"));
      keep_events();
      now += i % 4;
      leased(worker_);
      keep_events();
      complete(worker_, task);
      keep_events();
      if (i % 10 != 0) continue;
      publish("note", std::string(data_bytes, '\0'));
      keep_events();
    }
    rules.flush(tables);
  }

  /// Adds events, and stores each in a row of its own, as release 1.0.0 did.
  void run_before_upgrade() {
    run_tasks(40);
    for (const v1::Event& event : emitted) tables.put(table::event, key{}.u64(event.seq()), event.SerializeAsString());
    REQUIRE(rules.load(tables));
  }
  /// Half of the events have rows of their own.
  void run_across_upgrade() {
    run_before_upgrade();
    run_tasks(40);
  }

  /// Every cursor from `first` on leads to exactly the events behind it.
  void check_events_from(std::uint64_t first) {
    rules.flush(tables);
    CHECK(check(tables).violations().empty());
    CHECK(stored_events(tables).first == first);
    CHECK(stored_events(tables).end == emitted.size() + 1);
    for (std::uint64_t seq = first; seq <= emitted.size(); ++seq) {
      v1::ReadEventsRequest request;
      request.set_after_seq(seq - 1);
      request.set_limit(1);
      const auto page = read_events(tables, request);
      REQUIRE(page.has_value());
      REQUIRE(page->events_size() == 1);
      REQUIRE(page->events(0).SerializeAsString() == emitted[seq - 1].SerializeAsString());
      REQUIRE(page->cursor() == seq);
    }
  }

  std::uint32_t purge_before(std::uint64_t seq) {
    v1::Command command;
    command.mutable_purge_events()->set_before_seq(seq);
    return apply(command).count();
  }

  std::vector<v1::Event> emitted;

 private:
  void keep_events() { emitted.insert(emitted.end(), out.events.begin(), out.events.end()); }

  v1::Worker worker_;
};

}  // namespace

TEST_CASE("every cursor works where old and shared event rows stand side by side") {
  event_history hive;
  hive.run_across_upgrade();
  hive.check_events_from(1);
  CHECK(hive.tables.size(table::event) < hive.emitted.size() / 2 + 10);
  for (const v1::Event& event : hive.emitted) {
    const std::uint64_t first = events_since(hive.tables, event.time_unix_ms()).first;
    REQUIRE(hive.emitted[first - 1].time_unix_ms() == event.time_unix_ms());
    REQUIRE((first == 1 || hive.emitted[first - 2].time_unix_ms() < event.time_unix_ms()));
  }
}

TEST_CASE("only an event row with a single event exceeds the size limit") {
  event_history hive;
  hive.run_tasks(30, GENERATE(900U, 64U << 10U));
  hive.check_events_from(1);
  hive.tables.scan(table::event, {}, [](std::string_view at, std::string_view row) {
    CHECK((row.size() <= event_row::bytes_max || count_events(read_u64(at, 0), row) == 1));
    return true;
  });
}

TEST_CASE("a purge ends at the exact event, also inside a shared row") {
  event_history hive;
  hive.run_across_upgrade();
  const std::uint64_t last = hive.emitted.size();
  std::uint64_t first = 1;
  for (const std::uint64_t kept : {std::uint64_t{7}, last / 2 + 20, last / 2 + 21, last - 2, last}) {
    CHECK(hive.purge_before(kept) == kept - first);
    hive.check_events_from(first = kept);
  }
  v1::ReadEventsRequest request;
  request.set_after_seq(first - 2);
  CHECK(read_events(hive.tables, request).failure().code == errc::failed_precondition);
  hive.run_tasks(30);
  hive.check_events_from(first);
}

TEST_CASE("event retention sees events that were not flushed, and can empty the table") {
  const core_limits limits;
  event_history hive{limits};
  hive.publish("old");
  ++hive.now;
  hive.publish("new");
  hive.now += limits.event_retention_ms - 1;
  hive.tick();
  CHECK(stored_events(hive.tables).first == 2);
  hive.now += limits.event_retention_ms;
  hive.tick();
  hive.rules.flush(hive.tables);
  CHECK(hive.tables.size(table::event) == 0);
  CHECK(hive.publish("next").event_seq() == 3);
  hive.rules.flush(hive.tables);
  CHECK(stored_events(hive.tables).first == 3);
  CHECK(check(hive.tables).violations().empty());
}

TEST_CASE("event rows and the digest do not depend on flushes and restarts") {
  event_history hive;
  hive.run_before_upgrade();
  memory_tables tables = hive.tables;
  hive.log.clear();
  hive.run_tasks(40);
  hive.purge_before(hive.emitted.size() - 30);
  hive.run_tasks(30, 300);
  machine other;
  effects out;
  for (const v1::Command& command : hive.log) {
    REQUIRE(other.load(tables));
    other.apply(command, tables, out);
    other.flush(tables);
  }
  CHECK(tables == hive.tables);
}

TEST_CASE("the events of a command whose rule throws are not stored") {
  /// A new task's status is written after its events.
  class refusing_tables final : public forwarding_tables {
   public:
    using forwarding_tables::forwarding_tables;
    void put(table where, std::string_view at, std::string_view value) override {
      if (where == table::task_status) throw std::logic_error("thrown by the test");
      forwarding_tables::put(where, at, value);
    }
  };
  machine_fixture hive;
  hive.created();
  refusing_tables refusing{hive.tables};
  CHECK(hive.rules.apply(hive.log.back(), refusing, hive.out).status().code() == v1::ERROR_CODE_INTERNAL);
  hive.publish("after");
  hive.rules.flush(hive.tables);
  std::vector<std::string> names;
  scan_events(hive.tables, 0, [&](const v1::Event& event) {
    names.push_back(event.has_rule() ? event.rule().name() : event.task().name());
    return true;
  });
  CHECK(names == std::vector<std::string>{"task.created", "task.queued", "rule.failed", "after"});
  CHECK(check(hive.tables).violations().empty());
}

TEST_CASE("the digest includes events") {
  const auto digest_after = [](const std::string& data, std::int64_t later_ms) {
    machine_fixture hive;
    hive.publish("first");
    hive.now += later_ms;
    hive.publish("second", data);
    return hive.rules.digest();
  };
  CHECK(digest_after("a", 0) == digest_after("a", 0));
  CHECK(digest_after("a", 0) != digest_after("b", 0));
  CHECK(digest_after("a", 0) != digest_after("a", 1));
}

TEST_CASE("a standalone node keeps no digest, and members that start from its tables agree on a new one") {
  machine_fixture hive{0U};
  hive.rules.skip_digest();
  hive.raise_rules(rules_level_max);
  hive.created();
  hive.rules.flush(hive.tables);
  CHECK(hive.rules.digest() == 0);
  const auto digest_of_member = [&](const std::string& type) {
    machine_fixture member{0U};  // its tables are empty
    for (std::size_t i = 0; i < table_count; ++i) {
      hive.tables.scan(static_cast<table>(i), {}, [&](std::string_view at, std::string_view row) {
        member.tables.put(static_cast<table>(i), at, row);
        return true;
      });
    }
    REQUIRE(member.rules.load(member.tables));
    member.created(machine_fixture::spec(type));
    return member.rules.digest();
  };
  CHECK(digest_of_member("a") != 0);
  CHECK(digest_of_member("a") == digest_of_member("a"));
  CHECK(digest_of_member("a") != digest_of_member("b"));
}

TEST_CASE("an event row keeps extreme numbers, and a truncated row never yields a wrong event") {
  std::vector<v1::Event> events(3);
  events[0].mutable_task()->set_task_id(std::numeric_limits<std::uint64_t>::max());
  events[0].mutable_task()->set_wait_ms(std::numeric_limits<std::int64_t>::min());
  events[1].mutable_task()->set_step_index(std::numeric_limits<std::uint32_t>::max());
  events[1].mutable_task()->set_wait_ms(std::numeric_limits<std::int64_t>::max());
  events[2].mutable_worker()->set_name("worker.lost");
  event_row row;
  split_event split;
  for (std::size_t i = 0; i < events.size(); ++i) {
    events[i].set_seq(i + 1);
    split.assign(events[i]);
    REQUIRE(row.add(split));
  }
  std::size_t readable = 0;
  for (std::size_t size = 2; size <= row.bytes().size(); ++size) {
    try {
      scan_event_row(1, std::string_view{row.bytes()}.substr(0, size), 1, [&](const v1::Event& event) {
        REQUIRE(event.SerializeAsString() == events.at(event.seq() - 1).SerializeAsString());
        return true;
      });
      ++readable;
    } catch (const table_error& failure) {
      REQUIRE(failure.code() == errc::data_loss);
    }
  }
  CHECK(readable == events.size());
}

}  // namespace hive::core
