// The history of attempts by task type.
#include <algorithm>
#include <string>
#include <vector>

#include <catch2/catch.hpp>

#include "metrics/activity.hpp"

namespace hive::metrics {
namespace {

struct type_history_fixture {
  static constexpr std::int64_t minute = 60'000;
  static constexpr std::int64_t hour = 60 * minute;
  static constexpr std::int64_t fails = -1;

  /// Adds attempts of `type` on `version`, each `every_ms` after the one before.
  void run(int count, std::int64_t ran_ms, std::int64_t every_ms = 1) {
    for (; count > 0; --count) {
      v1::Event event;
      event.set_time_unix_ms(now += every_ms);
      v1::TaskEvent& task = *event.mutable_task();
      task.set_type(type);
      task.set_task_id(only_task != 0 ? only_task : events.size() + 1);
      task.set_worker_id(worker);
      task.set_worker_version(version);
      task.set_name("task.leased");
      task.set_wait_ms(wait_ms);
      add(event);
      task.set_name(ran_ms == fails ? "task.retry_scheduled" : "task.completed");
      task.set_state(ran_ms == fails ? v1::TASK_STATE_SCHEDULED : v1::TASK_STATE_COMPLETED);
      task.set_ran_ms(std::max<std::int64_t>(ran_ms, 0));
      task.set_is_attempt_failed(ran_ms == fails);
      add(event);
    }
  }
  void run_on(const std::string& next, int count, std::int64_t ran_ms, std::int64_t every_ms = 1) {
    version = next;
    run(count, ran_ms, every_ms);
  }
  void add(v1::Event event) {
    event.set_seq(events.size() + 1);
    history.add(events.emplace_back(std::move(event)));
  }

  v1::GetTypeStatsResponse read(const std::string& only = {}, std::int64_t period_ms = 15 * minute) {
    v1::GetTypeStatsRequest request;
    request.set_period_ms(period_ms);
    request.set_type(only);
    return history.read_types(request, now, live);
  }
  v1::TypeStats stats(std::int64_t period_ms = 15 * minute) {
    const auto response = read(type, period_ms);
    REQUIRE(response.types_size() == 1);
    return response.types(0);
  }
  std::string marks() {
    const v1::TypeStats found = stats();
    std::string text;
    for (const auto& mark : found.versions()) text += mark.version() + ";";
    return text;
  }

  activity history;
  std::vector<v1::Event> events;
  live_attempts live;
  std::uint64_t only_task = 0;  // 0: each attempt is of another task
  std::int64_t now = 1'800'000'000'000;
  std::string type = "mail";
  std::string version;
  std::uint64_t worker = 1;
  std::int64_t wait_ms = 3;
};

TEST_CASE_METHOD(type_history_fixture, "a type's figures count attempts, and its run times leave out failures") {
  run(90, 100);
  run(10, 2'000);
  run(200, fails);
  now += minute;
  const v1::TypeFigures figures = stats().current();
  CHECK(figures.started() == 300);
  CHECK(figures.attempts_ended() == 300);
  CHECK(figures.attempts_failed() == 200);
  CHECK(figures.completed() == 100);
  CHECK(figures.wait_p95_ms() == 3);
  CHECK(figures.run_p50_ms() == 108);
  CHECK(figures.run_p95_ms() == 2'465);
  CHECK(figures.covered_ms() == minute + 300);
  CHECK(stats().previous().covered_ms() == 0);
  CHECK(stats().series_size() == 3);
  CHECK(read().types(0).series().empty());
  CHECK(read("unknown").types().empty());
}

TEST_CASE_METHOD(type_history_fixture, "published events and endings without a worker are no attempts") {
  run(1, 10);
  v1::Event event = events.back();
  event.mutable_task()->set_is_published(true);
  add(event);
  event.mutable_task()->set_is_published(false);
  event.mutable_task()->clear_ran_ms();
  add(event);
  CHECK(stats().current().attempts_ended() == 1);
}

TEST_CASE_METHOD(type_history_fixture, "old spans merge without changing any period's counts, and go after a day") {
  run(1'000, 10, 97'000);
  run(700, 10, 3'100);
  for (const std::int64_t period : {minute, 5 * minute, 5 * minute + 1, 15 * minute, hour, hour + 1, 12 * hour}) {
    CAPTURE(period);
    v1::TypeStats found = stats(period);
    CHECK(found.current().covered_ms() >= period);
    CHECK(found.previous().covered_ms() >= std::min(period, 12 * hour - 97'000));  // it begins with an attempt
    *found.add_series() = found.current();
    *found.add_series() = found.previous();
    for (const v1::TypeFigures& one : found.series()) {
      const auto first_from = [&](std::int64_t at) {
        return std::ranges::lower_bound(events, at, {}, &v1::Event::time_unix_ms);
      };
      const auto inside = first_from(one.begin_unix_ms() + one.covered_ms()) - first_from(one.begin_unix_ms());
      REQUIRE(one.started() + one.attempts_ended() == static_cast<std::uint64_t>(inside));
    }
  }
  const auto saved_spans = [&] {
    return std::ranges::count(history.save(), '\n') - 3 * std::int64_t{activity::periods_max};
  };
  CHECK(saved_spans() < 370);
  run(1, 10, 25 * hour);
  CHECK(stats(12 * hour).previous().started() == 0);
  CHECK(history.save().size() < 6'000);
}

TEST_CASE_METHOD(type_history_fixture, "a type is failing without a baseline if most of its attempts fail") {
  const auto [good, bad, expected] =
      GENERATE(table<int, int, bool>({{4, 5, true}, {5, 5, false}, {1, 4, false}, {0, 3, true}, {0, 2, false}}));
  run(good, 10);
  run(bad, fails);
  CHECK(stats().is_failing() == expected);
}

TEST_CASE_METHOD(type_history_fixture, "a type is failing only once three different tasks have failed") {
  run(GENERATE(0, 14), 10);
  for (const std::uint64_t task : {1U, 2U, 1U, 2U, 3U}) {
    only_task = task;
    now += hour;
    run(6, fails);
    CHECK(stats().is_failing() == (task == 3));
  }
}

TEST_CASE_METHOD(type_history_fixture, "an attempt hangs after ten seconds and three times the longest run time") {
  const auto [runs, longest_ms, age_ms, expected] = GENERATE(table<int, int, int, unsigned>(
      {{5, 10, 10'000, 1}, {5, 10, 9'999, 0}, {4, 10, 10'000, 0}, {500, 9'000, 26'000, 0}, {500, 9'000, 34'000, 1}}));
  run(1, longest_ms);
  run(runs - 1, 10);
  live.started_unix_ms[type] = {now - age_ms, now};
  CHECK(stats().hanging() == expected);
}

TEST_CASE_METHOD(type_history_fixture, "with few run times, an attempt without a timeout hangs after ten minutes") {
  run(GENERATE(0, 4), 10);
  live.started_unix_ms[type] = {now - 10 * minute, now - 10 * minute + 1};
  REQUIRE(read().types_size() == 1);
  CHECK(stats().hanging() == 1);
  SECTION("not with a timeout") { live.with_timeouts.insert(type); }
  SECTION("not if an earlier run was long") { run(1, 4 * minute); }
  CHECK(std::ranges::none_of(read().types(), [](const v1::TypeStats& one) { return one.hanging() != 0; }));
}

TEST_CASE_METHOD(type_history_fixture, "a steady type that stops is marked, and its rate becomes the baseline") {
  const auto [count, every_ms, noticed_ms] = GENERATE(table<int, std::int64_t, std::int64_t>(
      {{150, 2'000, 2 * minute}, {9'000, 10'000, 2 * minute}, {400, 5 * minute, 15 * minute}}));
  const std::int64_t started = now;
  run(count, 10, every_ms);
  now += noticed_ms - 30'000;
  CHECK(stats().stopped_ms() == 0);
  now += 30'000;
  CHECK(stats().stopped_ms() >= noticed_ms);
  CHECK(stats().current().started() == 0);
  CHECK(stats().previous().started() >= 5);
  CHECK(stats().previous().begin_unix_ms() >= started);
  now += 12 * hour;
  CHECK((stats().stopped_ms() != 0) == (count * every_ms > 24 * hour));
  run(1, 10);
  CHECK(stats().stopped_ms() == 0);
}

TEST_CASE_METHOD(type_history_fixture, "a type has not stopped while an attempt runs, or after a short burst") {
  SECTION("an attempt runs") {
    run(150, 10, 2'000);
    live.started_unix_ms[type] = {now};
  }
  SECTION("a burst") { run(1'000, 10, 50); }
  SECTION("few attempts") { run(19, 10, 10'000); }
  now += 5 * minute;
  CHECK(stats().stopped_ms() == 0);
}

TEST_CASE_METHOD(type_history_fixture, "a nightly job is not marked by day, whatever its size") {
  const int count = GENERATE(1, 1'000);
  for (int night = 0; night < 3; ++night) {
    const std::int64_t next_night = now + 24 * hour;
    for (int done = 0; done < count; ++done) {
      wait_ms = done * 10'000;
      run(1, 10, 10'000);
    }
    // In the first night, the end of a batch looks like a stop.
    for (now += night == 0 ? 3 * hour : 15 * minute; now < next_night; now += 15 * minute) {
      CAPTURE(night, next_night - now);
      REQUIRE(stats().stopped_ms() == 0);
      REQUIRE_FALSE(stats().waits_longer());
    }
    now = next_night;
  }
}

TEST_CASE_METHOD(type_history_fixture, "a type that a new version has not run is compared with the version before") {
  run_on("v1", 10, 10);
  type = "resize";
  run(10, 10);
  run_on("v2", 10, 10);
  type = "mail";
  CHECK(stats().current().started() == 0);
  CHECK(stats().previous().started() == 10);
  CHECK(stats().since_version() == "v2");
  CHECK(stats().stopped_ms() == 0);
}

TEST_CASE_METHOD(type_history_fixture, "a type waits longer if its median wait has tripled, and is ten seconds") {
  const auto [before_ms, now_ms, expected] =
      GENERATE(table<int, int, bool>({{3, 10'000, true}, {3, 7'000, false}, {9'000, 20'000, false}}));
  wait_ms = before_ms;
  run(20, 10);
  now += hour;
  wait_ms = now_ms;
  run(5, 10);
  CHECK(stats().waits_longer() == expected);
  CHECK_FALSE(stats().is_slower());
}

TEST_CASE_METHOD(type_history_fixture, "a hang stays marked after others were interrupted, and for more than a day") {
  run(5, 10);
  live.started_unix_ms[type] = {now};
  v1::Event event = events.back();
  v1::TaskEvent& ended = *event.mutable_task();
  ended.set_ran_ms(24 * hour);
  SECTION("a cancel") { ended.set_state(v1::TASK_STATE_CANCELED); }
  SECTION("a drain") { ended.set_reason(v1::REASON_LEASE_RETURNED); }
  add(event);
  now += 25 * hour;
  CHECK(stats().hanging_ms() == 25 * hour);
  CHECK(stats().longest_run_ms() == 11);
}

TEST_CASE_METHOD(type_history_fixture, "a type stays failing while it is idle, until five attempts succeed") {
  run(1'000, 10);
  now += hour;
  run(90, fails);
  now += 3 * hour;
  CHECK(stats().is_failing());
  CHECK(stats().current().attempts_ended() == 90);
  run(4, 10);
  CHECK(stats().is_failing());
  run(1, 10);
  CHECK_FALSE(stats().is_failing());
  now += 25 * hour;
  CHECK(read().types().empty());
}

TEST_CASE_METHOD(type_history_fixture, "a rare type that needs three attempts for each task is failing") {
  run(10, 10, hour);
  for (int task = 0; task < 3; ++task) {
    now += hour;
    run(2, fails);
    run(1, 10);
  }
  CHECK(stats().is_failing());
  CHECK(stats().current().attempts_failed() == 6);
  CHECK(stats().previous().attempts_failed() == 0);
}

TEST_CASE_METHOD(type_history_fixture, "a slowdown shows for a day or until it is repaired, however rare the runs") {
  const std::string next = GENERATE("v2", "");
  const int per_hour = GENERATE(2, 12, 60);
  const int good_hours = GENERATE(3, 30);
  CAPTURE(next, per_hour, good_hours);
  run(good_hours * per_hour, 20, hour / per_hour);
  for (const int hours : {3, 15}) {
    run_on(next, hours * per_hour, 500, hour / per_hour);
    const v1::TypeStats found = stats();
    CHECK(found.is_slower());
    CHECK(found.since_version() == next);
    CHECK(found.current().run_p50_ms() == 516);
    CHECK(found.previous().run_p50_ms() == 22);
    CHECK(std::ranges::count(found.series(), 22, &v1::TypeFigures::run_p50_ms) > 0);
    CHECK(found.series_size() <= 146);
  }
  SECTION("a repair") { run(20, 20, minute); }
  SECTION("a day") { run(7 * per_hour, 500, hour / per_hour); }
  CHECK_FALSE(stats().is_slower());
}

TEST_CASE_METHOD(type_history_fixture, "a deployment that does not repair a slowdown does not hide it") {
  const std::int64_t every_ms = GENERATE(1, 60'000);
  run_on("v1", 20, 20, every_ms);
  run_on("v2", 30, 500, every_ms);
  run_on("v3", 30, 500, every_ms);
  CHECK(stats().is_slower());
  CHECK(stats().since_version() == "v2");
}

TEST_CASE_METHOD(type_history_fixture, "a minority of failures marks a type if it has risen much, and not by chance") {
  const auto [attempts, before, after, expected] = GENERATE(table<int, int, int, bool>(
      {{150, 0, 22, true}, {150, 30, 33, false}, {20, 1, 5, false}, {1'000, 0, 40, false}, {1'000, 200, 300, false}}));
  run_on("v1", attempts - before, 10);
  run(before, fails);
  for (const char* next : {"v2", "v3"}) {
    run_on(next, attempts - after, 10);
    run(after, fails);
    CHECK(stats().is_failing() == expected);
  }
}

TEST_CASE_METHOD(type_history_fixture, "a version that a new worker brings back is compared with the one before") {
  run_on("v1", 5, 10);
  for (int round = 0; round < 2; ++round) {
    ++worker;
    run_on("v2", 50, fails);
    CHECK(stats().since_version() == "v2");
    CHECK(stats().is_failing());
    CHECK(stats().previous().attempts_ended() == 5);
    ++worker;
    run_on("v1", 5, 10);
    CHECK_FALSE(stats().is_failing());
    CHECK(stats().last_failed_unix_ms() == now - 5);
  }
  run(1, 10, 3 * hour);
  CHECK(marks() == "v1;v2;v1;v2;v1;");
  CHECK(stats().previous().attempts_ended() == 50);
}

TEST_CASE_METHOD(type_history_fixture, "a slowdown in a minority of attempts shows once chance cannot explain it") {
  run_on("v1", 40, 20);
  run_on("v2", 32, 20);
  run(3, 600);
  CHECK_FALSE(stats().is_slower());
  run(5, 600);
  CHECK(stats().is_slower());
}

TEST_CASE_METHOD(type_history_fixture, "a full history has room for a hundred more types that fail") {
  for (int i = 0; i <= 200; ++i) {
    type = std::to_string(i);
    run(3, i < 100 ? 10 : fails, 1'000);
  }
  CHECK(read().types_size() == 200);
  type = "199";
  CHECK(stats().is_failing());
  CHECK(stats().current().covered_ms() == 5'001);
  CHECK(activity{}.load(history.save(), now));
}

TEST_CASE_METHOD(type_history_fixture, "a type without versions is slower if its median has grown enough") {
  const auto [before, after, count, expected] = GENERATE(
      table<int, int, int, bool>({{100, 350, 5, true}, {100, 350, 4, false}, {100, 250, 5, false}, {2, 50, 5, false}}));
  run(5, before);
  now += 20 * minute;
  run(count, after);
  CHECK(stats().is_slower() == expected);
  CHECK(marks().empty());
}

TEST_CASE_METHOD(type_history_fixture, "the current period begins exactly at a new version, also after spans merge") {
  run_on(GENERATE("v1", ""), 100, 20);
  CHECK(stats().since_version().empty());
  run_on("v2", 5, 500);
  CHECK(stats().since_version() == "v2");
  CHECK(stats().is_slower());
  run(1, 500, 3 * hour);
  CHECK(stats(12 * hour).previous().started() == 100);
  CHECK(stats(12 * hour).current().started() == 6);
}

TEST_CASE_METHOD(type_history_fixture, "a rolling deployment gets one mark, and so does its rollback") {
  for (int round = 0; round < 5; ++round) {
    run_on("v1", 20, 10, 1'000);
    run_on("v2", 20, fails, 1'000);
  }
  run_on("v1", 2, 10, 2 * minute);  // a run that is pinned to the old version
  run_on("v2", 1, fails);
  CHECK(marks() == "v1;v2;");
  CHECK(stats().is_failing());
  const std::int64_t rolled_back = now + 1'000;
  run_on("v1", 61, 10, 1'000);
  REQUIRE(marks() == "v1;v2;v1;");
  CHECK(stats().versions(2).first_seen_unix_ms() == rolled_back);
  CHECK(stats().since_version() == "v1");
  CHECK(stats().current().attempts_failed() == 0);
}

TEST_CASE_METHOD(type_history_fixture, "many versions side by side do not keep restarting the period") {
  for (int i = 0; i < 100; ++i) run_on(std::to_string(i % 20), 1, fails);
  CHECK(stats().is_failing());
  run_on("next", 1, 10, hour);
  CHECK(marks() == "1;2;3;4;5;6;7;8;9;10;11;12;13;14;15;next;");
}

TEST_CASE_METHOD(type_history_fixture, "a type beyond the hundredth is untracked until another has idled for an hour") {
  for (int i = 0; i <= 100; ++i) {
    type = std::to_string(i);
    run(2, 10);
  }
  CHECK(read().types_size() == 100);
  CHECK(read().untracked_attempts() == 2);
  live.retrying[type] = 90;
  CHECK(read().types_size() == 101);
  CHECK(stats().retrying() == 90);
  run(1, 10, hour);
  CHECK(stats().current().started() == 1);
  CHECK(read().types_size() == 100);
  CHECK(read("0", 12 * hour).types().empty());
  CHECK(read("1", 12 * hour).types_size() == 1);
}

TEST_CASE_METHOD(type_history_fixture, "a loaded history counts each event once, even if the log is applied again") {
  type = "a \"b\"\n\\";
  run_on("v1", 5, 10, minute);
  run_on("v2", 5, fails);
  type_history_fixture restarted;
  REQUIRE(restarted.history.load(history.save(), now));
  run(1, 10, 0);
  for (const v1::Event& event : events) restarted.history.add(event);
  CHECK(restarted.read(type).DebugString() == read(type).DebugString());
  CHECK(restarted.history.save() == history.save());

  restarted.now = now;
  restarted.run(1, 10);  // a new cluster counts its events from 1
  CHECK(restarted.stats().current().started() == 1);
}

TEST_CASE_METHOD(type_history_fixture,
                 "a saved history may lack the types, as in release 1.2.0, but not a part of them") {
  run_on("v1", 1, 10);
  const std::string text = history.save();
  const std::size_t old_size = text.find("\n2 " + std::to_string(now)) + 1;
  CHECK(activity{}.load(text.substr(0, old_size), now));
  for (std::size_t size = old_size + 1; size + 1 < text.size(); ++size)
    CHECK_FALSE(activity{}.load(text.substr(0, size), now));
}

}  // namespace
}  // namespace hive::metrics
