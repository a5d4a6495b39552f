#include "core/checker/check_lineage.hpp"

#include <map>
#include <string>

#include "core/records/lineage_digest.hpp"

namespace hive::core::views {

void check_lineage(check_run& run) {
  std::map<std::string, std::string> differences;  // by row: its sum, less the shares that have been found
  const std::string prefix = cache_row_key(cache_row::share_sum);
  for (const std::string& owner : keys_after(run.tables, table::cache, prefix))
    differences[prefix + owner] = run.tables.get(table::cache, prefix + owner).value_or("");
  run.for_each_row(table::task_status, [&](std::string_view at, std::string_view value) {
    v1::TaskStatus status;
    // check_tasks() reports a status that cannot be parsed.
    if (!status.ParseFromArray(value.data(), static_cast<int>(value.size())) || !status.has_lineage()) return;
    const v1::Lineage& lineage = status.lineage();
    if (!lineage.share().empty()) toggle_share(differences[share_sum_row(status)], lineage.share());
    if (!is_final_state(status.state())) return;
    const bool is_member = is_item(status) || lineage.is_in_sub_plan();
    run.expect(!lineage.outcome().empty() && is_member != lineage.share().empty(), to_string(task_id{read_u64(at, 0)}),
               "has ended, but its lineage lacks its outcome");
  });
  for (const auto& [row, difference] : differences)
    run.expect(difference.empty(), check_run::row_name(table::cache, row), "is not the sum of its members' outcomes");
}

}  // namespace hive::core::views
