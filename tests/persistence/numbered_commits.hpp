#pragma once

#include <algorithm>
#include <cstdint>
#include <string>

#include "core/tables/keys.hpp"
#include "persistence/store.hpp"
#include "tests/persistence/small_store.hpp"

namespace hive::persistence::testing {

/// Commits with numbers from 1 on: which of them a store has, and whether wholly, can be seen in its rows.
class numbered_commits {
 public:
  /// The rows of commit `number`: some small, some so large that they go straight to the data file.
  static void put(write_transaction& writer, std::uint64_t number) {
    writer.append(core::table::event, core::key{}.u64(number), value_of(number));
    writer.put(core::table::meta, "last", core::key{}.u64(number));
    if (number > kept) writer.erase(core::table::task_spec, core::key{}.u64(number - kept));
    writer.put(core::table::task_spec, core::key{}.u64(number), "spec");
  }
  static std::uint64_t last(const core::table_reader& reader) {
    return core::read_u64(reader.get(core::table::meta, "last").value_or(""), 0);
  }
  /// Exactly what the commits up to the last one have left behind.
  static bool are_whole(const core::table_reader& reader) {
    const std::uint64_t count = last(reader);
    std::uint64_t next = 1;
    reader.scan(core::table::event, "", [&](std::string_view name, std::string_view value) {
      if (core::read_u64(name, 0) != next || value != value_of(next)) return false;
      ++next;
      return true;
    });
    return next == count + 1 && reader.size(core::table::event) == count &&
           reader.size(core::table::task_spec) == std::min(count, kept);
  }

 private:
  static constexpr std::uint64_t kept = 5;

  static std::string value_of(std::uint64_t number) {
    return std::string(number % 9 == 0 ? 150'000 : number * 2'039 % 5'000, static_cast<char>('a' + number % 26));
  }
};

}  // namespace hive::persistence::testing
