#include "core/files/gathered_folder.hpp"

#include <string>
#include <utility>

#include "base/file_tree.hpp"
#include "base/folder_parts.hpp"
#include "core/machine/commands.hpp"
#include "core/queries/file_queries.hpp"
#include "core/records/file_rows.hpp"
#include "core/state/row_budget.hpp"
#include "tests/core/plans/current_plan_fixture.hpp"

namespace hive::core {
namespace {

/// A plan whose array "each" has the output "out". All files consist of the same piece.
struct parts_fixture : current_plan_fixture {
  parts_fixture() {
    register_file_worker();
    is_checking = false;
    v1::ChangeFiles what;
    v1::WantedPiece& wanted = *what.mutable_want()->add_pieces();
    wanted.set_hash(sha256_hex("piece"));
    wanted.set_bytes(piece_bytes_max);
    change_files(what);
    piece.set_hash(wanted.hash());
    piece.set_generation(read_piece(tables.inner, piece.hash()).value().generation());
    set_piece_stored(true);
    fan_out(array(), 3, 1);
    v1::OutputSpec& output = *array().add_outputs();
    output.set_name("out");
    output.set_path("out");
  }

  v1::TaskSpec& array() { return *written.mutable_steps(0)->mutable_task(); }
  v1::FilesOutcome change_files(v1::ChangeFiles what) {
    v1::Command command;
    *command.mutable_change_files() = std::move(what);
    return applied(std::move(command)).files();
  }
  void set_piece_stored(bool is_stored) {
    v1::ChangeFiles what;
    *(is_stored ? what.mutable_stored() : what.mutable_damaged()) = piece;
    change_files(what);
  }
  void start_items() {
    create(written);
    lease();
  }
  void complete_with(int index, int files, std::uint64_t pieces = 1, const std::string& prefix = "f") {
    v1::ChangeFiles what;
    v1::TreeListing& listing = *what.mutable_add_tree();
    for (int i = 0; i < files; ++i) {
      v1::TreeEntry& entry = *listing.add_entries();
      entry.set_path(prefix + std::to_string(i));
      entry.set_bytes(pieces * piece_bytes_max);
      for (std::uint64_t n = 0; n < pieces; ++n) entry.add_pieces(piece.hash());
    }
    v1::TaskReport said = report("each[" + std::to_string(index) + "]");
    v1::NamedFile& output = *said.mutable_completed()->add_files();
    output.set_name("out");
    *output.mutable_file() = change_files(what).file();
    say(said);
  }
  [[nodiscard]] v1::NamedFile gathered() const {
    return views::read_record<v1::TaskResult>(tables.inner, table::task_result, key{}.u64(ids.at("each")))
        .value()
        .files(0);
  }
  [[nodiscard]] tree_parts parts() const { return require_listing(tables.inner, gathered().file().tree()).parts(); }

  v1::PlanDocument written = document({{"each"}});
  v1::ChangeFiles::Object piece;
};

}  // namespace

TEST_CASE("numbered folders have four digits for up to 10,000 items, and more for larger arrays") {
  CHECK(numbered_folder(0, 1) == "0000");
  CHECK(numbered_folder(9'999, 10'000) == "9999");
  CHECK(numbered_folder(9'999, 10'001) == "09999");
  CHECK(numbered_folder(7, 1'000'000) == "000007");
}

TEST_CASE_METHOD(parts_fixture, "a large folder is stored and removed one part at a time") {
  start_items();
  for (int index = 0; index < 3; ++index) complete_with(index, tree_paths_max);
  for (int ticks = 0; ticks < 10 && state("each") == v1::TASK_STATE_RUNNING; ++ticks) {
    tick();
    CHECK(rules.rows_written() < 3 * command_budget_rows);
  }
  REQUIRE(parts().size() == 3);
  CHECK(part_with_file(parts(), "0001/f0").tree() == parts()[1].file().tree());
  CHECK(get_tree(tables.inner, gathered().file().tree()).failure().field == "accepts_parts");
  tick_all();
  expect_consistent();
  purge();
  CHECK(tick_all() >= 3);
  CHECK(tables.size(table::file_tree) == 0);
  CHECK(tables.size(table::file_piece) == 0);
}

TEST_CASE("outputs of over 100 GiB together are gathered, and a lost piece counts for the folder") {
  parts_fixture hive;
  hive.start_items();
  for (int index = 0; index < 3; ++index) hive.complete_with(index, 1, tree_bytes_max / 2 / piece_bytes_max);
  hive.tick_all();
  REQUIRE(hive.gathered().has_file());
  CHECK(hive.gathered().file().bytes() == 150ULL << 30U);
  for (const bool is_stored : {false, true}) {
    hive.set_piece_stored(is_stored);
    CHECK(read_tree(hive.tables.inner, hive.gathered().file().tree())->pieces_missing() == (is_stored ? 0 : 2));
    hive.expect_consistent();
  }
}

TEST_CASE_METHOD(parts_fixture, "a retry during a gather releases the parts that were stored") {
  start_items();
  fail("each[0]");
  for (const int index : {1, 2}) complete_with(index, tree_paths_max);
  tick();
  REQUIRE(state("each") == v1::TASK_STATE_RUNNING);
  REQUIRE(tables.size(table::file_tree) == 2);
  REQUIRE(is_ok(retry_step("each[0]").status()));
  tick_all();
  lease();
  complete_with(0, 1);
  tick_all();
  CHECK(parts()[0].first_path() == "0000/f0");
  CHECK(tables.size(table::file_tree) == 2 + 3 + 1);  // outputs, parts and the folder
  expect_consistent();
}

TEST_CASE_METHOD(parts_fixture, "parts follow the order of the names, also if one begins with an empty folder") {
  array().clear_fan_out();
  array().mutable_fan_out()->set_items(R"(["b","a","a-1"])");
  array().mutable_fan_out()->set_name_by("${{ item }}");
  start_items();
  complete_with(0, 1);
  complete_with(1, 0);
  complete_with(2, tree_paths_max);
  tick_all();
  const tree_parts all = parts();
  REQUIRE(all.size() == 2);
  CHECK(part_with_file(all, "a-1/f9").tree() == all[0].file().tree());
  CHECK(part_with_file(all, "b/f0").tree() == all[1].file().tree());
  CHECK(parts_below(all, "a").back().tree() == all[1].file().tree());
}

TEST_CASE_METHOD(parts_fixture, "a worker that knows no parts gets no step or item that reads a large folder") {
  v1::WorkerSpec featureless = worker.spec();
  featureless.clear_features();
  replace_worker(featureless);
  v1::PlanStepSpec& join = *written.add_steps() = document({{"join", {"each"}}}).steps(0);
  join.set_has_templates(true);
  if (GENERATE(false, true)) fan_out(*join.mutable_task(), 1, 0);
  v1::FileInput& input = *join.mutable_task()->add_input_files();
  input.set_path("parts");
  input.set_source("${{ steps.each.files.out }}");
  const bool is_large = GENERATE(false, true);
  start_items();
  for (int index = 0; index < 3; ++index) complete_with(index, is_large ? tree_paths_max / 2 : 1);
  tick_all();
  CHECK(lease().empty() == is_large);
  CHECK(plan_state() == v1::PLAN_STATE_RUNNING);
}

TEST_CASE_METHOD(parts_fixture, "an output says so if a path is too long with its item's folder") {
  std::string prefix;
  while (prefix.size() < tree_path_bytes_max - 2) prefix += "d/";
  start_items();
  for (int index = 0; index < 3; ++index) complete_with(index, 1, 1, index == 1 ? prefix : "f");
  tick_all();
  CHECK_THAT(gathered().gather_error(), Catch::Contains("0001/d/") && Catch::Contains("longer than 1024 bytes"));
  expect_consistent();
}

}  // namespace hive::core
