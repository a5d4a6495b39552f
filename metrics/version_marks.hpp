#pragma once

#include <cstddef>
#include <cstdint>
#include <iosfwd>
#include <string>
#include <vector>

#include "base/ids.hpp"

namespace hive::metrics {

/// The deployments of one task type, as its attempts show them. A version is marked at its first attempt. In a rollback
/// it is marked again, when a new worker brings it back or its old workers take over all attempts.
class version_marks {
 public:
  static constexpr std::size_t count_max = 16;

  struct mark {
    std::string version;
    std::int64_t unix_ms = 0;
  };

  /// Call it when an attempt begins. Returns true if it has added a mark, whose time can be earlier than `unix_ms`.
  bool note_attempt(const std::string& version, worker_id worker, std::int64_t unix_ms);
  /// Oldest first.
  [[nodiscard]] const std::vector<mark>& all() const { return marks_; }

  void save(std::ostream& out) const;
  /// Reads what save() wrote. False if the text has another form.
  bool load(std::istream& in);

 private:
  std::vector<mark> marks_;
  mark streak_;  // the version of the latest attempts, and when the first of them began
  std::uint64_t streak_attempts_ = 0;
  worker_id newest_worker_;  // ids only grow
};

}  // namespace hive::metrics
