#include "core/tables/noted_transaction.hpp"

#include <catch2/catch.hpp>

#include "core/tables/memory_tables.hpp"
#include "core/tables/table.hpp"
#include "core/tables/undo_log.hpp"

namespace hive::core {

TEST_CASE("a command can erase a large row and write it again", "[tables]") {
  const table where = GENERATE(table::task_spec, table::task_payload, table::task_result, table::task_log);
  const auto write = GENERATE(&table_transaction::put, &table_transaction::insert, &table_transaction::append,
                              &table_transaction::replace);
  memory_tables stored;
  stored.put(where, "row", "old");
  undo_log changes;
  noted_transaction noted{stored, changes, nullptr};

  REQUIRE(noted.erase(where, "row"));
  (noted.*write)(where, "row", "new");
  CHECK(noted.get(where, "row") == "new");

  SECTION("the new row stays if the command succeeds") {
    changes.finish(stored);
    CHECK(stored.get(where, "row") == "new");
  }
  SECTION("the old row returns if the command fails") {
    changes.take_back(stored);
    CHECK(stored.get(where, "row") == "old");
  }
}

}  // namespace hive::core
