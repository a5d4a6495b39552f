#pragma once

#include <cstdint>
#include <functional>
#include <iosfwd>
#include <map>
#include <set>
#include <string>
#include <unordered_map>
#include <vector>

#include "hive/v1/api.pb.h"
#include "metrics/attempt_history.hpp"

namespace hive::metrics {

/// The present state of each task type, which events alone do not tell.
struct live_attempts {
  std::map<std::string, std::uint64_t> retrying;                     // the number of tasks that wait for a retry
  std::map<std::string, std::vector<std::int64_t>> started_unix_ms;  // of the running attempts
  std::set<std::string> with_timeouts = {};  // the types whose running attempts all have a run or total timeout
};

/// The part of `activity` that is kept by task type, for names::types_max types and as many more that fail. Not
/// thread-safe.
class type_activity {
 public:
  static constexpr std::int64_t period_ms_min = 60'000;
  static constexpr std::int64_t period_ms_default = 900'000;

  /// Call it for every event that the node emits about a task. It counts attempts, and steps' failed tries.
  void add(const v1::TaskEvent& event, std::int64_t unix_ms);

  /// The request's period must be set and in range. Events may be added during `between_types`.
  [[nodiscard]] v1::GetTypeStatsResponse read(const v1::GetTypeStatsRequest& request, std::int64_t now_unix_ms,
                                              const live_attempts& live,
                                              const std::function<void()>& between_types) const;

  void save(std::ostream& out) const;
  /// Reads what save() wrote. False if the text has another form, which leaves this object partly filled.
  bool load(std::istream& in);

 private:
  /// By worker version: the marks of the versions that followed it, in any type.
  using version_changes = std::multimap<std::string, version_marks::mark>;

  attempt_history& history_of(const std::string& type, bool has_failed);
  [[nodiscard]] std::vector<std::string> listed_types(const live_attempts& live) const;
  [[nodiscard]] attempt_sample sample_of(const attempt_history& history, std::int64_t from_unix_ms,
                                         std::int64_t to_unix_ms) const;
  [[nodiscard]] v1::TypeStats compare(const attempt_history& history, std::int64_t period_ms,
                                      std::int64_t now_unix_ms) const;
  [[nodiscard]] version_changes list_version_changes() const;
  /// How long the type has been idle, if that is unusual for it. Otherwise 0.
  [[nodiscard]] std::int64_t stopped_ms(const attempt_history& history, std::int64_t now_unix_ms) const;
  void note_idleness(const attempt_history& history, const version_changes& changes, std::int64_t period_ms,
                     std::int64_t now_unix_ms, v1::TypeStats& stats) const;
  [[nodiscard]] v1::TypeStats describe(const attempt_history& history, const v1::GetTypeStatsRequest& request,
                                       std::int64_t now_unix_ms) const;

  std::unordered_map<std::string, attempt_history> types_;
  attempt_history untracked_;
  std::int64_t first_unix_ms_ = 0;  // of the events so far; 0: there were none
  std::int64_t last_unix_ms_ = 0;
  std::int64_t full_until_unix_ms_ = 0;  // no type can be evicted before this time
};

}  // namespace hive::metrics
