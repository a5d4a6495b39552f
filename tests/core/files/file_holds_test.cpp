// Stored values hold the files that they name. The checker compares holds with values after every command.
#include <algorithm>
#include <string>
#include <vector>

#include "base/file_tree.hpp"
#include "core/queries/file_queries.hpp"
#include "core/records/file_rows.hpp"
#include "core/records/hold_rows.hpp"
#include "tests/core/journal/journal_fixture.hpp"

namespace hive::core {
namespace {

constexpr std::int64_t upload_hold_ms = 1'000;
constexpr std::int64_t month_ms = 30LL * 24 * 3'600'000;

/// A file is a folder with one empty file, whose name tells it from the others.
struct holds_fixture : journal_fixture {
  holds_fixture() { register_file_worker(); }

  static v1::TreeListing listing_of(const std::string& name) {
    v1::TreeListing listing;
    listing.add_entries()->set_path(name);
    listing.mutable_entries(0)->set_kind(v1::TreeEntry::FILE);
    return listing;
  }
  static v1::FileRef file_of(const std::string& name) { return reference_to(listing_of(name)); }
  /// Stores the file, and returns its JSON.
  std::string upload(const std::string& name) {
    v1::Command command;
    command.mutable_change_files()->set_hold_ms(upload_hold_ms);
    *command.mutable_change_files()->mutable_add_tree() = listing_of(name);
    return to_json_reference(applied(std::move(command)).files().file());
  }
  /// The names of the stored files, sorted, once the holds of uploads have ended.
  step_names kept() {
    pass(upload_hold_ms);
    step_names names;
    for (const std::string& tree : keys_after(tables.inner, table::file_tree, {}))
      names.push_back(require_listing(tables.inner, tree).entries(0).path());
    std::sort(names.begin(), names.end());
    return names;
  }
  [[nodiscard]] bool may_read(std::uint64_t id, const std::string& name) const {
    return check_task_may_read(tables.inner, id, task(id).attempt(), file_of(name).tree()).has_value();
  }

  static v1::TaskSpec with_payload(const std::string& payload) {
    v1::TaskSpec made = of_type("function");
    made.set_payload(payload);
    return made;
  }
  void restart(std::uint64_t id, const std::string& payload, const std::vector<v1::JournalKey>& taken = {}) {
    v1::TaskReport made;
    made.mutable_restarted()->set_payload(payload);
    for (const v1::JournalKey& last : taken) *made.mutable_journal()->add_taken_signals() = last;
    sent(id, made);
    take();
  }
  void expect_empty_store() {
    pass(month_ms);
    CHECK(kept().empty());
    CHECK(tables.size(table::file_owner) == 0);
  }
};

}  // namespace

TEST_CASE_METHOD(holds_fixture, "a task holds the files in its payload and result until it is purged") {
  const std::string padding(GENERATE(0UL, 1'000UL), ' ');  // a large payload has a row of its own
  upload("unnamed");
  const std::uint64_t id = run(with_payload(upload("payload") + padding));
  CHECK(may_read(id, "payload"));
  CHECK_FALSE(may_read(id, "unnamed"));
  finish(id, "[" + upload("result") + "]");
  CHECK(kept() == step_names{"payload", "result"});
  purge_task(id);
  CHECK(kept().empty());
}

TEST_CASE_METHOD(holds_fixture, "a retry releases the files of the result that it erases") {
  const std::uint64_t id = run();
  v1::TaskReport failure;
  failure.mutable_failed()->set_result(upload("partial"));
  sent(id, failure);
  CHECK(kept() == step_names{"partial"});
  retry_task(id);
  CHECK(kept().empty());
}

TEST_CASE_METHOD(holds_fixture, "a reference to no stored file is data, and holds the file once that is uploaded") {
  const std::string reference = to_json_reference(file_of("late"));
  const std::uint64_t id = run(with_payload(reference));
  CHECK(assignments.begin()->second.spec().payload() == reference);
  CHECK(kept().empty());
  upload("late");
  CHECK(kept() == step_names{"late"});
  finish(id);
  expect_empty_store();
}

TEST_CASE_METHOD(holds_fixture, "an array holds the files in its items, and each item may read them") {
  v1::TaskSpec made = with_payload(upload("shared"));
  made.mutable_fan_out()->set_items("[" + upload("first") + "," + upload("second") + "]");
  create_task("array", made);
  CHECK(kept() == step_names{"first", "second", "shared"});
  for (const v1::TaskAssignment& item : take()) {
    CHECK((may_read(item.task_id(), "shared") && may_read(item.task_id(), "second")));
    finish(item.task_id());
  }
  expect_empty_store();
}

TEST_CASE_METHOD(holds_fixture, "a plan holds the files in its arguments, templates, items' results and own result") {
  v1::PlanDocument made = document({{"each"}, {"last", {"each"}}});
  made.add_parameters()->set_name("source");
  made.set_arguments(R"({"source":)" + upload("argument") + "}");
  fan_out(*made.mutable_steps(0)->mutable_task(), 2, 0);
  made.mutable_steps(1)->set_has_templates(true);
  made.mutable_steps(1)->mutable_task()->set_payload(R"(["${{ 1 + 1 }}",)" + upload("template") + "]");
  made.set_result("params.source");
  create(made);
  lease();
  complete("each[0]");
  complete("each[1]", upload("item"));
  REQUIRE(lease() == step_names{"last"});
  const std::uint64_t other = run();
  finish(other, upload("of another task"));
  CHECK(kept() == step_names{"argument", "item", "of another task", "template"});
  for (const char* name : {"argument", "item", "template"}) CHECK(may_read(ids.at("last"), name));
  CHECK_FALSE(may_read(ids.at("last"), "of another task"));
  complete("last");
  expect_empty_store();
}

TEST_CASE_METHOD(holds_fixture, "a cache entry holds the files in a result that did not list them") {
  v1::PlanDocument made = document({{"a"}});
  made.mutable_steps(0)->mutable_task()->mutable_cache();
  create(made);
  lease();
  complete("a", upload("cached"));
  purge();
  CHECK(kept() == step_names{"cached"});
  expect_empty_store();
}

TEST_CASE_METHOD(holds_fixture, "a restart releases all files but those in its payload and in untaken signals") {
  v1::TaskSpec made = with_payload("[" + upload("first payload") + "," + upload("both payloads") + "]");
  *made.add_files() = file_of("first payload");
  *made.add_files() = file_of("both payloads");
  const std::uint64_t id = run(made);
  // So many that later ticks erase the journal.
  for (int i = 0; i < 70; ++i) do_step(id, "step" + std::to_string(i), i == 69 ? upload("step") : "1");
  signal(id, "taken", upload("taken"));
  signal(id, "untaken", upload("untaken"));
  CHECK(kept().size() == 5);
  restart(id, "[" + upload("both payloads") + "," + upload("next payload") + "]", {signal_named("taken")});
  CHECK(kept() == step_names{"both payloads", "next payload", "untaken"});
  CHECK((may_read(id, "next payload") && may_read(id, "untaken")));
  restart(id, "{}", {signal_named("untaken")});
  CHECK(kept().empty());
}

TEST_CASE_METHOD(holds_fixture, "a restart keeps a listed file that the payload may name in a form of its own") {
  upload("listed");
  v1::TaskSpec made = of_type("function");
  *made.add_files() = file_of("listed");
  const std::uint64_t id = run(made);
  restart(id, GENERATE(as<std::string>{}, R"({"tree":")" + file_of("listed").tree() + R"("})", "\x01 binary"));
  CHECK(kept() == step_names{"listed"});
}

TEST_CASE_METHOD(holds_fixture, "the checker finds a hold that is missing, and one that no value explains") {
  const std::uint64_t id = run(with_payload(upload("named")));
  const std::string owner = owner_of_row(table::task_spec, key{}.u64(id));
  const auto set_hold = [&](const std::string& tree, bool is_held) {
    for (const auto& [where, row] :
         {std::pair{table::file_owner, owner + tree}, std::pair{table::file_tree_use, tree + owner}}) {
      tables.put(where, row, {});
      if (!is_held) tables.erase(where, row);
    }
  };
  set_hold(file_of("named").tree(), false);
  set_hold(file_of("other").tree(), true);
  const v1::CheckResponse found = check(tables.inner);
  REQUIRE(found.violations_size() == 2);
  CHECK_THAT(found.violations(0), Catch::Contains("does not hold file " + file_of("named").tree()));
  CHECK_THAT(found.violations(1), Catch::Contains("its owner does not name this file"));
}

}  // namespace hive::core
