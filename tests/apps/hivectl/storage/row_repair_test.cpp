#include "persistence/offline/row_repair.hpp"

#include <catch2/catch.hpp>
#include <fstream>
#include <string>

#include "base/file_io.hpp"
#include "persistence/lmdb/lmdb_file.hpp"
#include "tests/persistence/small_store.hpp"
#include "tests/temporary_folder.hpp"

namespace hive::persistence {

TEST_CASE("a value in parts is corrected in the right part, or erased with all of them") {
  const bool is_one_bit = GENERATE(true, false);
  const test::temporary_folder folder;
  const auto options = testing::options_for(folder.path());
  const auto path = folder.path() / "data.mdb";
  {
    const auto file = lmdb_file::open(options);
    REQUIRE(file);
    lmdb_write_transaction change{(*file)->context()};
    change.use_checksums();
    change.split_values();
    change.put(core::table::task_payload, "a", std::string(5'000, 'a') + "cents:1000");
    change.put(core::table::task_payload, "b", std::string(9'000, 'b'));
    REQUIRE(change.commit());
  }
  const std::string intact = read_whole_file(path);
  std::ofstream{path, std::ios::binary} << std::string{intact}.replace(intact.find("cents:1"), 7,
                                                                       is_one_bit ? "cents:9" : "cents:2");
  row_findings found;
  REQUIRE(correct_rows(
      path, [](auto...) {}, found));
  CHECK((read_whole_file(path) == intact) == is_one_bit);
  CHECK(found.corrected.size() == (is_one_bit ? 1 : 0));

  REQUIRE(erase_rows(path, found.damaged));
  const auto file = lmdb_file::open(options);
  REQUIRE(file);
  const lmdb_snapshot rows{(*file)->context()};
  CHECK(rows.get(core::table::task_payload, "a").has_value() == is_one_bit);
  CHECK((rows.get(core::table::task_payload, "b") == std::string(9'000, 'b')));
  CHECK((*file)->context().value_parts.rows(rows.transaction()) == (is_one_bit ? 5 : 3));
}

}  // namespace hive::persistence
