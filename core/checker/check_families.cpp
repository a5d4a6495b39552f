#include <map>
#include <string>
#include <vector>

#include "core/checker/check_run.hpp"
#include "core/records/family_rows.hpp"
#include "core/scope/array_rows.hpp"

namespace hive::core::views {
namespace {

/// What the tasks and arrays say is pending, by root and then by tier.
class pending_tally {
 public:
  void add(const v1::FamilyPlace& place, std::uint32_t tier, std::uint64_t count) {
    if (count == 0) return;
    std::vector<std::uint64_t>& tiers = by_root_[place.root_task_id()];
    if (tiers.size() <= tier) tiers.resize(tier + 1);
    tiers[tier] += count;
  }

  void compare(check_run& run) {
    run.for_each<v1::FamilyLoad>(table::family_load, [&](std::string_view at, const v1::FamilyLoad& load) {
      const std::uint64_t root = read_u64(at, 0);
      const std::string name = check_run::row_name(table::family_load, at);
      run.expect(std::vector<std::uint64_t>(load.pending().begin(), load.pending().end()) == by_root_[root], name,
                 "differs from the pending work of its tasks and arrays");
      run.expect(!load.pending().empty() || load.turn_unix_ms() != 0, name, "has no pending and no throttled work");
      run.expect(load.turn_unix_ms() == 0 || run.has_timer_of(timer_kind::family_turn, root), name,
                 "has no timer for its next turn");
      by_root_.erase(root);
    });
    for (const auto& [root, tiers] : by_root_)
      run.violate(to_string(task_id{root}) + ": has pending work, but no row in table family_load");
  }

 private:
  std::map<std::uint64_t, std::vector<std::uint64_t>> by_root_;
};

}  // namespace

void collect_throttled(check_run& run) {
  run.for_each_row(table::family_throttled, [&](std::string_view at, std::string_view) {
    const auto load = read_family_load(run.tables, read_u64(at, 0));
    run.expect(load && load->turn_unix_ms() != 0, check_run::row_name(table::family_throttled, at),
               "its family has no next turn");
    run.throttled.insert(task_of_throttled(at));
  });
}

void check_families(check_run& run) {
  pending_tally pending;
  run.for_each<v1::TaskStatus>(table::task_status, [&](std::string_view at, const v1::TaskStatus& status) {
    if (!status.has_family()) return;
    const std::uint64_t id = read_u64(at, 0);
    const v1::FamilyPlace& place = status.family();
    run.expect(status.reason() != v1::REASON_THROTTLED || run.throttled.contains(id), to_string(task_id{id}),
               "is throttled, but is missing in table family_throttled");
    run.expect((!place.is_pending() && place.staged_steps() == 0) || status.reason() == v1::REASON_SUB_PLAN,
               to_string(task_id{id}), "counts as starting a sub-plan, but runs none");
    pending.add(place, task_tier(place.depth()), status.state() == v1::TASK_STATE_QUEUED || place.is_pending() ? 1 : 0);
    pending.add(place, array_tier(place.depth() + 1), place.staged_steps());
  });
  run.for_each<v1::Array>(table::array, [&](std::string_view, const v1::Array& array) {
    if (!array.has_family()) return;
    run.expect(array.family().is_pending() == (startable_items(array) != 0),
               "array of " + to_string(task_id{array.task_id()}),
               "its number of startable items contradicts whether it counts as pending");
    pending.add(array.family(), tier_of(array), array.family().is_pending() ? 1 : 0);
  });
  if (!run.is_full()) pending.compare(run);
}

}  // namespace hive::core::views
