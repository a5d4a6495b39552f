#include <format>
#include <string>
#include <utility>

#include "base/file_tree.hpp"
#include "core/machine/entry_budget.hpp"
#include "core/records/file_rows.hpp"
#include "tests/core/machine/old_rows.hpp"
#include "tests/core/plans/current_plan_fixture.hpp"

namespace hive::core {
namespace {

struct output_fixture : current_plan_fixture {
  output_fixture() {
    register_file_worker();
    stored = upload("stored");
  }

  v1::FilesOutcome change_files(v1::ChangeFiles what) {
    v1::Command command;
    what.set_hold_ms(3'600'000);
    *command.mutable_change_files() = std::move(what);
    return applied(std::move(command)).files();
  }
  v1::FileRef upload(const std::string& content) {
    const std::string hash = sha256_hex(content);
    v1::ChangeFiles what;
    v1::WantedPiece& piece = *what.mutable_want()->add_pieces();
    piece.set_hash(hash);
    piece.set_bytes(static_cast<std::uint32_t>(content.size()));
    change_files(what);
    what.mutable_stored()->set_hash(hash);
    what.mutable_stored()->set_generation(read_piece(tables.inner, hash).value().generation());
    change_files(what);
    v1::TreeEntry& entry = *what.mutable_add_tree()->add_entries();
    entry.set_bytes(content.size());
    entry.add_pieces(hash);
    return change_files(what).file();
  }
  [[nodiscard]] v1::TaskResult result_of(std::uint64_t id) const {
    return views::read_record<v1::TaskResult>(tables.inner, table::task_result, key{}.u64(id)).value();
  }

  /// Two items, one at a time, run a sub-plan whose output "model" is the result of its step "find".
  void create_finding_plan() {
    v1::PlanDocument made = document({{"each"}});
    v1::PlanStepSpec& each = *made.mutable_steps(0);
    each.clear_task();
    fan_out(*each.mutable_task(), 2, 0);
    each.mutable_task()->mutable_fan_out()->set_max_parallel(1);
    v1::PlanDocument& inner = *each.mutable_sub_plan()->mutable_document() = document({{"find"}});
    v1::Label& output = *inner.add_outputs();
    output.set_key("model");
    output.set_value("steps.find.json");
    create(made);
    tick_all();
  }
  void find(const std::string& hash) {
    REQUIRE(lease() == step_names{"find"});
    ids["find"] = assignments["find"].task_id();
    complete("find", R"({"$file":")" + hash + R"(","bytes":1})");
  }

  /// Runs an array with the output "out" until only its last started item is left. The results are too large for one
  /// command.
  void run_large_array(int waiting_items = 0) {
    v1::PlanDocument made = document({{"each"}, {"other"}});
    made.mutable_steps(1)->mutable_task()->set_priority(1);
    fan_out(*made.mutable_steps(0)->mutable_task(), large_items + waiting_items, 1);
    v1::OutputSpec& output = *made.mutable_steps(0)->mutable_task()->add_outputs();
    output.set_name("out");
    output.set_path("sub/out.txt");
    create(made);
    REQUIRE(lease(large_items + 1).size() == large_items + 1);
    is_checking = false;
    fail("each[0]");
    for (int i = 1; i < large_items - 1; ++i) complete_item(i);
    is_checking = true;
  }
  void complete_item(int index) {
    v1::TaskReport said = report("each[" + std::to_string(index) + "]");
    said.mutable_completed()->set_result('"' + std::string(large_result_bytes, 'x') + '"');
    v1::NamedFile& output = *said.mutable_completed()->add_files();
    output.set_name("out");
    *output.mutable_file() = upload("item " + std::to_string(index));
    say(said);
  }
  [[nodiscard]] v1::FileRef gathered() const { return result_of(ids.at("each")).files(0).file(); }

  static constexpr int large_items = 50;
  static constexpr std::size_t large_result_bytes = 500U << 10U;
  const std::string missing = std::string(64, 'a');
  v1::FileRef stored;
};

}  // namespace

TEST_CASE_METHOD(output_fixture, "a sub-plan whose output names no stored file fails, and its plan names the output") {
  create_finding_plan();
  find(missing);
  tick_all();
  CHECK(plan_state() == v1::PLAN_STATE_FAILED);
  CHECK_THAT(plan_status().reason_text(), Catch::Contains("outputs.model: there is no file"));
  CHECK(task(ids["find"]).state() == v1::TASK_STATE_COMPLETED);  // in a result, the reference is ordinary data
}

TEST_CASE_METHOD(output_fixture, "a sub-plan's output has the size of the stored file, whatever its reference says") {
  create_finding_plan();
  for (int i = 0; i < 2; ++i) {
    find(stored.tree());
    tick_all();
  }
  CHECK(plan_state() == v1::PLAN_STATE_COMPLETED);
  CHECK(result_of(status("each").array_id()).files(0).file().bytes() == 6);
  CHECK(gathered().bytes() == 12);
}

TEST_CASE_METHOD(output_fixture, "an output without a file that release 1.1.0 has stored fails its plan") {
  is_checking = false;  // the rewritten rows keep their holds
  const auto lose_output = [this](std::uint64_t id) {
    test::rewrite_row<v1::TaskResult>(tables, table::task_result, id, [this](v1::TaskResult& left) {
      left.mutable_files(0)->mutable_file()->set_tree(missing);
    });
  };
  const bool is_last_missing = GENERATE(false, true);
  create_finding_plan();
  find(stored.tree());
  tick_all();
  const std::uint64_t first_item = status("each").array_id();
  if (!is_last_missing) lose_output(first_item);
  find(stored.tree());
  if (is_last_missing) lose_output(task(first_item + 1).sub_plan().plan_id());
  tick_all();
  CHECK(plan_state() == v1::PLAN_STATE_FAILED);
  CHECK_THAT(plan_status().reason_text(),
             Catch::Contains(is_last_missing ? "item 1: outputs.model: there is no file"
                                             : "outputs.model of item 0: there is no file"));
  CHECK(tables.size(table::failed_timer) == 0);
}

TEST_CASE_METHOD(output_fixture, "a step whose input names no stored file fails before a worker gets it") {
  v1::PlanDocument made = document({{"good"}, {"bad", {"good"}}, {"next", {"bad"}}});
  for (const int index : {0, 1}) {
    v1::FileInput& input = *made.mutable_steps(index)->mutable_task()->add_input_files();
    input.set_path("in.txt");
    input.mutable_file()->set_tree(index == 0 ? stored.tree() : missing);
  }
  made.set_failure_policy(GENERATE(v1::FAILURE_POLICY_UNSPECIFIED, v1::FAILURE_POLICY_CONTINUE));
  create(made);
  CHECK(run_all() == step_names{"good"});
  CHECK_THAT(status("bad").reason_text(), Catch::StartsWith("files.in.txt: there is no file"));
  CHECK(state("next") == v1::TASK_STATE_SKIPPED);
  CHECK(plan_state() == v1::PLAN_STATE_FAILED);
}

TEST_CASE("a large array gathers all its outputs, in several commands") {
  output_fixture hive;
  hive.run_large_array();
  hive.complete_item(output_fixture::large_items - 1);
  CHECK(hive.state("each") == v1::TASK_STATE_RUNNING);
  CHECK(hive.rules.rows_written() < command_budget_rows + 1'000);
  if (GENERATE(false, true)) hive.fail("other");  // the plan fails, but the array has done its work
  CHECK(hive.tick_all() >= 2);
  CHECK(hive.state("each") == v1::TASK_STATE_COMPLETED);
  const v1::TreeListing listing = require_listing(hive.tables.inner, hive.gathered().tree());
  REQUIRE(listing.entries_size() == output_fixture::large_items - 1);  // the first item has failed
  for (int item = 1; item < output_fixture::large_items; ++item) {
    CHECK(listing.entries(item - 1).path() == std::format("{:04}/out.txt", item));
    CHECK(listing.entries(item - 1).pieces(0) == sha256_hex("item " + std::to_string(item)));
  }
}

TEST_CASE_METHOD(output_fixture, "an item that is retried while its array gathers is part of the gathered output") {
  run_large_array();
  complete_item(large_items - 1);
  REQUIRE(is_ok(retry_step("each[0]").status()));
  tick_all();
  REQUIRE(lease() == step_names{"each[0]"});
  complete_item(0);
  tick_all();
  CHECK(require_listing(tables.inner, gathered().tree()).entries_size() == large_items);
}

TEST_CASE_METHOD(output_fixture, "an array that is canceled with no item running gathers in several commands too") {
  run_large_array(/*waiting_items=*/1);
  complete_item(large_items - 1);
  REQUIRE(is_ok(cancel_step("each").status()));
  CHECK(state("each") == v1::TASK_STATE_RUNNING);
  tick_all();
  CHECK(state("each") == v1::TASK_STATE_CANCELED);
  CHECK(require_listing(tables.inner, gathered().tree()).entries_size() == large_items - 1);
}

}  // namespace hive::core
