#pragma once

#include <chrono>
#include <cstdint>
#include <memory>
#include <string>

#include "base/result.hpp"
#include "persistence/lmdb/lmdb_tables.hpp"
#include "persistence/lmdb/sorted_runs.hpp"

namespace hive::persistence {

/// The work on sorted runs that no checkpoint asks for: building the filters that are missing after a start, and
/// finishing merges. Each call takes some tens of milliseconds at most. Apart from has_work(), call it only while
/// nobody else can write to the file.
class run_upkeep {
 public:
  explicit run_upkeep(lmdb_context& file) : file_(file) {}

  /// As of the last of the other calls. False after a failure, so that it is not repeated before the next checkpoint.
  [[nodiscard]] bool has_work() const { return has_work_; }
  void look_for_work() { advance(std::chrono::milliseconds{0}); }
  void load_filters();
  /// Loads filters, and advances the merges in a transaction of its own.
  result<void> work();

 private:
  using clock = std::chrono::steady_clock;

  void advance(std::chrono::milliseconds time_max);
  /// Returns whether the filter is complete.
  bool load_filter(const run_blocks& blocks, const run_list& list, std::size_t index, clock::time_point deadline);
  result<void> merge();

  lmdb_context& file_;
  bool has_work_ = false;
  std::uint64_t run_ = 0;  // whose filter is being built
  std::shared_ptr<run_filter> filter_;
  std::string next_key_;
};

}  // namespace hive::persistence
