#pragma once

#include <cstdint>
#include <memory>
#include <string>

#include "core/machine/machine.hpp"
#include "core/rerun/stored_plan.hpp"
#include "persistence/recent/overlay.hpp"

namespace hive {

/// Runs a plan by the real rules, as far as it gets without a worker and without time passing. All changes stay in
/// memory, and their effects are dropped. Not thread-safe.
class plan_rehearsal {
 public:
  static constexpr std::size_t steps_max = 100'000;
  static constexpr std::uint64_t written_bytes_max = 256ULL << 20U;

  /// `snapshot` must outlive this. Its rules are raised to `rules_level`, as the node's next change would do.
  plan_rehearsal(const core::table_reader& snapshot, const core::core_limits& limits, std::uint32_t rules_level,
                 std::int64_t now_unix_ms, v1::Caller caller);

  /// Call once. `local_trees` count as uploaded. A rerun needs the revision of its earlier plan. Fails with the rules'
  /// own refusal, or with resource_exhausted beyond one of the limits above.
  result<plan_id> run(const core::plan_draft& plan,
                      const google::protobuf::RepeatedPtrField<v1::TreeListing>& local_trees,
                      const std::string& rerun_revision);

  [[nodiscard]] const core::table_reader& tables() const { return tables_; }

 private:
  result<v1::Outcome> apply(v1::Command command);
  result<void> add_tree(v1::TreeListing listing);
  result<plan_id> stage(const core::plan_draft& plan);
  result<void> start(plan_id plan, const std::string& rerun_revision);

  std::unique_ptr<core::table_reader> below_;
  persistence::overlay tables_;
  core::machine rules_;
  std::uint32_t rules_level_;
  std::int64_t now_unix_ms_;
  v1::Caller caller_;
};

}  // namespace hive
