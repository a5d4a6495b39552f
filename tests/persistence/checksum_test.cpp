#include <catch2/catch.hpp>
#include <random>

#include "persistence/lmdb/checked_row.hpp"
#include "persistence/offline/row_repair.hpp"
#include "tests/flipped_bits.hpp"
#include "tests/persistence/numbered_rows.hpp"

namespace hive::persistence {

using testing::numbered_rows;

TEST_CASE("each flipped bit of a row's key, header or value is noticed") {
  const std::size_t bytes = GENERATE(0U, 20U, 1'024U, 1'025U);
  const std::string value = numbered_rows::value_of(1, bytes);
  std::string row = "key" + std::string(header_bytes_of(bytes), '\0') + value;
  write_row_header(&row[3], "key", value, 0);
  const auto passes = [&row] {
    const auto parsed = checked_row::parse(std::string_view{row}.substr(0, 3), std::string_view{row}.substr(3));
    return parsed && (!parsed->is_large() || parsed->matches(parsed->value));
  };
  REQUIRE(passes());
  int unnoticed = 0;
  for (char& byte : row) {
    const char original = byte;
    for (unsigned bit = 0; bit < 8; ++bit) {
      byte = static_cast<char>(static_cast<unsigned char>(original) ^ (1U << bit));
      unnoticed += passes() ? 1 : 0;
    }
    byte = original;
  }
  CHECK(unnoticed == 0);
}

TEST_CASE("a damaged value is never returned or copied, and ends all writes") {
  const std::size_t bytes = GENERATE(30U, 2'000U, 100'000U);
  numbered_rows rows;
  rows.put(0, 10, bytes);
  REQUIRE(rows.verify());
  REQUIRE(test::flip_bit_at(rows.file(), "<value 7 at 0>", 11) > 0);
  CHECK(rows.has(6, bytes));
  REQUIRE_FALSE(rows.tables->damage());
  SECTION("a lookup") { CHECK_THROWS_AS(rows.has(7, bytes), core::table_error); }
  SECTION("a scan") {
    CHECK_THROWS_AS(rows.tables->read()->scan(numbered_rows::where, {}, [](auto, auto) { return true; }),
                    core::table_error);
  }
  SECTION("a verification") { CHECK(rows.verify().failure().code == errc::data_loss); }
  SECTION("a copy") {
    CHECK(testing::copy_to(*rows.tables, rows.folder.path() / "copy").failure().code == errc::data_loss);
  }
  CHECK_THAT(rows.tables->damage().value_or(error{}).message,
             Catch::Contains("row 3c6b6579203130303030373e of table task_payload"));
  CHECK_THROWS_WITH(rows.tables->write(), Catch::Contains("does not match its checksum"));
  CHECK_FALSE(rows.tables->broken());
}

TEST_CASE("a damaged key never makes a row look absent") {
  constexpr unsigned count = 150;
  constexpr std::size_t bytes = 700;  // so that every fifth key is on a branch page too
  const unsigned seed = GENERATE(range(0U, 30U));
  std::mt19937 random{seed};
  const numbered_rows rows;
  rows.put(0, count, bytes);
  const std::string key = numbered_rows::key_of(static_cast<unsigned>(random() % count));
  REQUIRE(test::flip_bit_at(rows.file(), key, random() % (8 * key.size())) > 0);
  unsigned refused = 0;
  for (unsigned i = 0; i < count; ++i) {
    try {
      const bool is_right = rows.has(i, bytes);
      REQUIRE(is_right);
    } catch (const core::table_error&) {
      ++refused;
    }
  }
  CHECK(refused > 0);
  CHECK_FALSE(rows.verify());
}

TEST_CASE("a repair does not take a row with a lost key for another row") {
  numbered_rows rows;
  rows.put(0, 10, 30);
  rows.tables.reset();
  // Two bits make it the key of row 9.
  REQUIRE(test::flip_bit_at(rows.file(), "100003>", 5 * 8 + 3) > 0);
  REQUIRE(test::flip_bit_at(rows.file(), "10000;>", 5 * 8 + 1) > 0);
  row_findings found;
  CHECK_THAT(correct_rows(
                 rows.file(), [](auto, auto, auto) {}, found)
                 .failure()
                 .message,
             Catch::Contains("its owner is unknown"));
}

TEST_CASE("a damaged block of a sorted run is noticed") {
  const numbered_rows rows;
  for (unsigned round = 0; round < 2; ++round) {
    const auto writer = rows.tables->write();
    for (unsigned i = 0; i < 20'000; i += round == 0 ? 1 : 15)
      writer->put(core::table::idempotency, numbered_rows::key_of(2 * i + round), std::string(200, 'v'));
    REQUIRE(writer->commit());
    REQUIRE(rows.tables->checkpoint());
  }
  const std::string key = numbered_rows::key_of(31);
  REQUIRE(rows.tables->read()->get(core::table::idempotency, key));
  REQUIRE(test::flip_bit_at(rows.file(), key, 9) > 0);
  CHECK_THROWS_WITH(rows.tables->read()->get(core::table::idempotency, key), Catch::Contains("table sorted_run"));
}

TEST_CASE("large values fill a fragmented file, and give all their pages back") {
  constexpr std::size_t large = 1'000'000;
  numbered_rows rows;
  unsigned count = 0;
  for (; !rows.tables->is_nearly_full(); count += 10) rows.put(count, 10, 28'700);
  for (unsigned i = 0; i < count; i += 10) rows.erase(i + 1, 9);
  const std::uint64_t used = rows.tables->figures().used_bytes;
  const std::uint64_t length = std::filesystem::file_size(rows.file());
  for (unsigned i = 0; i < 23; ++i) rows.put(count + i % 20, 1, large);
  CHECK(std::filesystem::file_size(rows.file()) == length);
  rows.reopen();
  CHECK(rows.has(count + 19, large));
  CHECK(rows.verify());
  SECTION("erased") {
    rows.erase(count, 20);
    CHECK(rows.tables->figures().used_bytes < used + 100'000);
  }
  SECTION("damaged") {
    REQUIRE(test::flip_bit_at(rows.file(), "<value " + std::to_string(count) + " at 5000", 3) > 0);
    CHECK_THROWS_AS(rows.has(count, large), core::table_error);
  }
}

}  // namespace hive::persistence
