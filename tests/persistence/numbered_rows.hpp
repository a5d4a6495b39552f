#pragma once

#include <catch2/catch.hpp>
#include <cstdint>
#include <memory>
#include <string>

#include "tests/persistence/small_store.hpp"
#include "tests/temporary_folder.hpp"

namespace hive::persistence::testing {

/// A store with rows whose keys and values can each be found in its file.
struct numbered_rows {
  static constexpr core::table where = core::table::task_payload;

  static std::string key_of(unsigned number) { return "<key " + std::to_string(100'000 + number) + ">"; }
  static std::string value_of(unsigned number, std::size_t bytes) {
    std::string value;
    while (value.size() < bytes)
      value += "<value " + std::to_string(number) + " at " + std::to_string(value.size()) + ">";
    return value.substr(0, bytes);
  }

  explicit numbered_rows(std::uint64_t map_bytes = 32ULL << 20U)
      : options(options_for(folder.path() / "data", map_bytes)) {
    options.writes_through = false;
    reopen();
  }

  void reopen() {
    tables.reset();
    tables = store::open(options).value();
  }
  void put(unsigned first, unsigned count, std::size_t bytes) const {
    const auto writer = tables->write();
    for (unsigned i = first; i < first + count; ++i) writer->put(where, key_of(i), value_of(i, bytes));
    REQUIRE(writer->commit());
    REQUIRE(tables->checkpoint());
  }
  void erase(unsigned first, unsigned count) const {
    const auto writer = tables->write();
    for (unsigned i = first; i < first + count; ++i) REQUIRE(writer->erase(where, key_of(i)));
    REQUIRE(writer->commit());
    REQUIRE(tables->checkpoint());
  }
  [[nodiscard]] bool has(unsigned number, std::size_t bytes) const {
    return tables->read()->get(where, key_of(number)) == value_of(number, bytes);
  }
  [[nodiscard]] result<void> verify() const {
    for (verification position; !position.is_done;) {
      if (auto intact = tables->verify(position, 10'000); !intact) return intact;
    }
    return {};
  }
  [[nodiscard]] std::filesystem::path file() const { return options.folder / "data.mdb"; }

  test::temporary_folder folder;
  store_options options;
  std::unique_ptr<store> tables;
};

}  // namespace hive::persistence::testing
