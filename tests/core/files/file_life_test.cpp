#include <cstdlib>
#include <random>

#include "base/file_tree.hpp"
#include "core/queries/file_queries.hpp"
#include "core/records/file_rows.hpp"
#include "tests/core/plans/current_plan_fixture.hpp"

namespace hive::core {
namespace {

constexpr std::int64_t file_hold_ms = 24LL * 3'600'000;

/// The tables are checked after every command.
struct file_fixture : current_plan_fixture {
  file_fixture() { register_file_worker(); }

  v1::FilesOutcome change(v1::ChangeFiles what) {
    v1::Command command;
    what.set_hold_ms(file_hold_ms);
    what.set_bytes_max(bytes_max);
    *command.mutable_change_files() = std::move(what);
    return applied(std::move(command)).files();
  }
  v1::FilesOutcome want(const std::string& content) {
    v1::ChangeFiles what;
    v1::WantedPiece& piece = *what.mutable_want()->add_pieces();
    piece.set_hash(sha256_hex(content));
    piece.set_bytes(static_cast<std::uint32_t>(content.size()));
    return change(std::move(what));
  }
  [[nodiscard]] v1::ChangeFiles::Object object(const std::string& content) const {
    v1::ChangeFiles::Object made;
    made.set_hash(sha256_hex(content));
    made.set_generation(read_piece(tables.inner, made.hash()).value_or(v1::PieceRecord{}).generation());
    return made;
  }
  v1::FilesOutcome store(const v1::ChangeFiles::Object& stored) {
    v1::ChangeFiles what;
    *what.mutable_stored() = stored;
    return change(std::move(what));
  }
  void damage(const std::string& content) {
    v1::ChangeFiles what;
    *what.mutable_damaged() = object(content);
    change(std::move(what));
  }
  v1::FileRef upload(const std::string& content) {
    if (!want(content).missing().empty()) store(object(content));
    v1::ChangeFiles what;
    v1::TreeEntry& entry = *what.mutable_add_tree()->add_entries();
    entry.set_bytes(content.size());
    entry.add_pieces(sha256_hex(content));
    return change(std::move(what)).file();
  }
  v1::Outcome complete_with(v1::TaskReport said, const v1::FileRef& file) {
    v1::NamedFile& output = *said.mutable_completed()->add_files();
    output.set_name("out");
    *output.mutable_file() = file;
    v1::Command command;
    *command.mutable_report() = std::move(said);
    command.set_reporting_worker_id(worker.id());
    return apply(std::move(command));
  }

  /// Cached steps with the output "out", whose payloads are their names.
  static v1::PlanDocument cached(const std::vector<step>& steps) {
    v1::PlanDocument made = document(steps);
    for (v1::PlanStepSpec& one : *made.mutable_steps()) {
      one.mutable_task()->set_payload('"' + one.name() + '"');
      one.mutable_task()->mutable_cache();
      v1::OutputSpec& output = *one.mutable_task()->add_outputs();
      output.set_name("out");
      output.set_path("out");
    }
    return made;
  }
  /// Runs a plan of one such step, which makes a file with its name, and purges it.
  void run_and_purge(const std::string& name) {
    create(cached({{name}}));
    REQUIRE(lease() == step_names{name});
    REQUIRE(is_ok(complete_with(report(name), upload(name)).status()));
    purge();
    tick_all();
  }
  void pass(std::int64_t ms) {
    now += ms;
    tick_all();
  }
  [[nodiscard]] v1::FileStoreStatus totals() const { return read_file_ledger(tables.inner).totals(); }

  std::uint64_t bytes_max = 0;
};

}  // namespace

TEST_CASE_METHOD(file_fixture, "a completion is refused if a piece of its file is not stored, or its attempt is old") {
  v1::PlanDocument made = cached({{"a"}});
  made.mutable_steps(0)->mutable_task()->mutable_retry()->set_max_attempts(2);
  create(made);
  lease();
  const v1::TaskReport first = report("a");
  const v1::FileRef file = upload("x");
  damage("x");
  CHECK(complete_with(first, file).status().field() == "completed.files[0].file");
  fail("a", true);
  pass(60'000);
  lease();
  upload("x");
  CHECK(complete_with(first, file).status().field() == "attempt");
  CHECK(tables.size(table::file_tree_use) == 0);
  CHECK(is_ok(complete_with(report("a"), file).status()));
  CHECK(plan_state() == v1::PLAN_STATE_COMPLETED);
}

TEST_CASE("the limit of a listing has room for the longest paths and targets, and for the hashes of 100 GiB") {
  v1::TreeListing listing;
  v1::TreeEntry& link = *listing.add_entries();
  link.set_kind(v1::TreeEntry::LINK);
  link.set_path(std::string(tree_path_bytes_max, 'p'));
  link.set_target(link.path());
  const std::size_t link_bytes = listing.ByteSizeLong();
  link.add_pieces(sha256_hex(""));
  const std::size_t hash_bytes = listing.ByteSizeLong() - link_bytes;
  CHECK(tree_paths_max * link_bytes + tree_bytes_max / piece_bytes_max * hash_bytes <= listing_bytes_max);
}

TEST_CASE_METHOD(file_fixture, "an upload that nothing uses goes after a day, whether it was finished or not") {
  upload("whole");
  want("broken");
  pass(file_hold_ms - 1);
  CHECK(totals().pieces() == 2);
  pass(1);
  CHECK(totals().pieces() == 0);
  CHECK(totals().trees() == 0);
  CHECK(totals().pieces_to_remove() == 2);
}

TEST_CASE_METHOD(file_fixture, "a task, a plan's argument and a schedule each keep a file until they are gone") {
  v1::TaskSpec spec;
  spec.set_type("t");
  *spec.add_files() = upload("of the task");
  const std::uint64_t single = create_task("single", spec);
  v1::PlanDocument made = document({{"a"}});
  made.add_parameters()->set_name("source");
  made.set_arguments(R"({"source":)" + to_json_reference(upload("of the plan")) + "}");
  create(made);
  v1::Command set;
  v1::ScheduleSpec& schedule = *set.mutable_set_schedule()->mutable_spec();
  schedule.set_name("s");
  schedule.set_every_ms(60'000);
  schedule.mutable_task()->set_type("t");
  *schedule.mutable_task()->add_files() = upload("of the schedule");
  applied(set);
  pass(2 * file_hold_ms);
  CHECK(totals().trees() == 3);
  ids["single"] = single;
  cancel_step("single");
  cancel();
  pass(8 * file_hold_ms);
  CHECK(totals().trees() == 1);
  v1::Command remove;
  remove.mutable_delete_schedule()->set_name("s");
  applied(remove);
  tick_all();
  CHECK(totals().pieces() == 0);
}

TEST_CASE_METHOD(file_fixture, "a piece that is wanted again gets a new object, which a late removal does not hit") {
  want("x");
  const v1::ChangeFiles::Object old = object("x");
  pass(file_hold_ms);
  REQUIRE(list_trash(tables.inner, 10).size() == 1);
  CHECK(want("x").missing_size() == 1);
  CHECK(object("x").generation() != old.generation());
  CHECK(store(old).missing_size() == 1);
  v1::ChangeFiles removed;
  removed.mutable_removed()->add_generations(old.generation());
  change(removed);
  CHECK(totals().pieces_to_remove() == 0);
  CHECK(store(object("x")).missing().empty());
  CHECK(want("x").missing().empty());
}

TEST_CASE_METHOD(file_fixture, "a full store drops the oldest cache entries before it refuses an upload") {
  bytes_max = 10;
  run_and_purge("older");
  pass(1);
  run_and_purge("newer");
  CHECK(want("more").is_full());  // both are still held as uploads
  CHECK(totals().cache_entries() == 2);
  pass(file_hold_ms);
  CHECK_FALSE(want("more").is_full());
  CHECK(list_cache(tables.inner, {})->entries(0).step_name() == "newer");
  CHECK(totals().cache_entries() == 1);
}

TEST_CASE_METHOD(file_fixture, "an upload that would not fit into a store without cache entries drops none") {
  bytes_max = 10;
  run_and_purge("old");
  pass(file_hold_ms);
  upload("in use");
  CHECK(want("large").is_full());
  CHECK(totals().cache_entries() == 1);
  CHECK_FALSE(want("fits").is_full());
  CHECK(totals().cache_entries() == 0);
}

TEST_CASE_METHOD(file_fixture, "a cache entry keeps its files until its time is over") {
  run_and_purge("a");
  pass(7 * file_hold_ms - 1);
  create(cached({{"a"}}));
  CHECK(status("a").reason() == v1::REASON_CACHED);
  purge();
  pass(1);
  CHECK(totals().cache_entries() == 0);
  CHECK(totals().pieces() == 0);
}

TEST_CASE_METHOD(file_fixture, "a cache key depends on the work, not on names, labels or policies") {
  const auto key_after = [this](const auto& edit) {
    v1::PlanDocument made = cached({{"a"}});
    edit(*made.mutable_steps(0), *made.mutable_steps(0)->mutable_task());
    create(made);
    return task(spec().first_step_task_id()).cache().key();
  };
  const std::string plain = key_after([](auto&, auto&) {});
  CHECK(plain == key_after([](auto& one, auto& work) {
          one.set_name("b");
          work.set_title("title");
          work.set_priority(3);
          work.mutable_cache()->set_ttl_ms(5);
        }));
  CHECK(plain != key_after([](auto&, auto& work) { work.set_type("u"); }));
  CHECK(plain != key_after([](auto&, auto& work) { work.set_payload("1"); }));
  CHECK(plain != key_after([](auto&, auto& work) { work.add_required_capabilities("gpu"); }));
  CHECK(plain != key_after([](auto&, auto& work) { work.mutable_outputs(0)->set_path("other"); }));
  CHECK(plain != key_after([](auto&, auto& work) { work.mutable_cache()->set_version("2"); }));
  const auto after_need = [this](const std::string& result) {
    v1::PlanDocument made = cached({{"need"}, {"a", {"need"}}});
    made.mutable_steps(0)->mutable_task()->clear_cache();
    create(made);
    lease();
    complete("need", result);
    return status("a").cache().key();
  };
  CHECK(after_need("1") != after_need("1"));  // a need that hands over no file counts each time that it runs
}

TEST_CASE("plans with equal steps and items all end, and leave no file, whatever happens to them") {
  const char* const asked = std::getenv("HIVE_PROPERTY_SEQUENCES");
  const unsigned long seed = GENERATE_COPY(range(0UL, asked != nullptr ? std::stoul(asked) : 6UL));
  INFO("seed " << seed);
  std::mt19937_64 random{seed};
  file_fixture on;
  std::vector<std::uint64_t> plans;
  std::vector<v1::TaskReport> held;
  const auto lease_all = [&] {
    on.lease();
    for (const auto& made : on.out.assignments) {
      held.emplace_back().set_task_id(made.message.task_id());
      held.back().set_attempt(made.message.attempt());
    }
  };
  const auto end_one = [&](bool does_fail) {
    std::swap(held[random() % held.size()], held.back());
    v1::TaskReport said = held.back();
    held.pop_back();
    if (does_fail) {
      said.mutable_failed();
      on.say(said);
    } else {
      on.complete_with(said, on.upload(std::to_string(random() % 3)));
    }
  };
  for (int i = 0; i < 120; ++i) {
    if (!plans.empty()) on.plan = plans[random() % plans.size()];
    const auto choice = plans.empty() ? 0 : random() % 12;
    if (choice == 0) {
      v1::PlanDocument made = file_fixture::cached({{"a"}, {"b"}, {"c", {"a", "b"}}});
      made.mutable_steps(1)->mutable_task()->mutable_fan_out()->set_items("[1,2,1]");
      made.set_max_parallel(static_cast<std::uint32_t>(random() % 3));
      if (random() % 4 == 0) made.add_no_cache("a");
      plans.push_back(on.create(made));
    }
    if (choice == 1) random() % 2 == 0 ? on.pause() : on.resume();
    if (choice == 2) random() % 2 == 0 ? on.cancel() : on.retry();
    if (choice == 3) on.damage(std::to_string(random() % 3));
    if (choice == 4 || choice == 5) on.tick();
    if (choice == 6 || choice == 7) lease_all();
    if (choice > 7 && !held.empty()) end_one(choice == 8);
  }
  for (const std::uint64_t id : plans) {
    on.plan = id;
    on.resume();
  }
  for (on.tick_all(), lease_all(); !held.empty(); on.tick_all(), lease_all()) end_one(false);
  for (const std::uint64_t id : plans) {
    on.plan = id;
    CHECK(views::is_final_state(on.plan_state()));
  }
  on.pass(8 * file_hold_ms);
  CHECK(on.totals().pieces() == 0);
  CHECK(on.tables.size(table::cache) == 0);
}

}  // namespace hive::core
