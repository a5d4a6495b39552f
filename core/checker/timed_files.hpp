#pragma once

#include <cstddef>
#include <optional>
#include <set>
#include <string>
#include <string_view>

#include "core/records/file_rows.hpp"
#include "core/tables/table.hpp"

namespace hive::core::views {

/// Tells which pieces, trees and cache keys have a timer, in bounded memory. As with timed_tasks, one scan of the
/// timers serves many questions if they come in ascending order of hashes.
class timed_files {
 public:
  /// A timer takes about 160 bytes, so the default is 40 MiB.
  explicit timed_files(const table_reader& tables, std::size_t timers_max = std::size_t{1} << 18U)
      : tables_(tables), timers_max_(timers_max) {
    load_from({});
  }

  bool contains(file_timer kind, std::string_view hash);

 private:
  void load_from(const std::string& first);
  void add(std::string timer);
  [[nodiscard]] bool covers(const std::string& timer) const { return timer >= begin_ && (!end_ || timer < *end_); }

  const table_reader& tables_;
  std::size_t timers_max_;
  std::set<std::string> timers_;  // a file_timer and a hash, from begin_ to just before end_
  std::string begin_;
  std::optional<std::string> end_;
};

}  // namespace hive::core::views
