#pragma once

#include <array>
#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "core/queries/history.hpp"

namespace hive::core {

/// The size and the age of one kind of history.
struct history_part {
  std::uint64_t bytes = 0;
  std::int64_t since_unix_ms = 0;  // 0: there is none
};

struct history_figures {
  std::array<history_part, history_class_count> tasks;
  history_part events;
  std::uint64_t event_count = 0;

  history_part& of(history_class kind) { return tasks.at(static_cast<std::size_t>(kind)); }
  [[nodiscard]] const history_part& of(history_class kind) const { return tasks.at(static_cast<std::size_t>(kind)); }
};

/// Measures history in bounded steps. It reads all retention timers, which are few and adjacent, but at most about
/// 3,000 tasks: an even sample, the tasks that expire first, and the first failed ones. Beyond 2,048 finished tasks,
/// the figures are therefore estimates, and a very rare kind can look younger than it is.
class history_census {
 public:
  /// Returns the figures at the end of a pass. The next call then begins another. Each call may get a newer snapshot.
  std::optional<history_figures> step(const table_reader& tables, std::int64_t now_unix_ms);

 private:
  void consider(std::uint64_t id);
  [[nodiscard]] history_figures evaluate(const table_reader& tables, std::int64_t now_unix_ms) const;

  std::string next_timer_;
  std::vector<std::uint64_t> first_to_expire_;
  std::vector<std::uint64_t> sample_;
  std::uint64_t weight_ = 1;  // how many tasks each one of the sample stands for
};

}  // namespace hive::core
