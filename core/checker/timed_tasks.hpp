#pragma once

#include <cstddef>
#include <cstdint>
#include <map>

#include "core/tables/keys.hpp"
#include "core/tables/table.hpp"

namespace hive::core::views {

/// Tells which tasks have a timer of one kind, in bounded memory. Timers are sorted by time, so finding those of a
/// range of ids takes a scan of all timers. Ask in ascending order of ids, and one scan serves many tasks.
class timed_tasks {
 public:
  /// A group is 64 neighboring ids, and takes about 64 bytes. The default covers 16 million ids with 16 MiB.
  timed_tasks(const table_reader& tables, timer_kind kind, std::size_t groups_max = std::size_t{1} << 18U)
      : tables_(tables), kind_(kind), groups_max_(groups_max) {}

  bool contains(std::uint64_t id);

 private:
  void load_from(std::uint64_t group);
  void add(std::uint64_t id);

  const table_reader& tables_;
  timer_kind kind_;
  std::size_t groups_max_;
  std::map<std::uint64_t, std::uint64_t> bits_;  // of the groups from begin_ to just before end_
  std::uint64_t begin_ = 0;
  std::uint64_t end_ = 0;
};

}  // namespace hive::core::views
