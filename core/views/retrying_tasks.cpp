#include "core/views/retrying_tasks.hpp"

#include <string_view>

#include "core/records/record_reader.hpp"

namespace hive::core {

retrying_tasks count_retrying_tasks(const table_reader& tables, std::uint64_t scheduled_max) {
  constexpr std::uint8_t scheduled = v1::TASK_STATE_SCHEDULED;
  retrying_tasks counted;
  std::map<std::uint32_t, std::uint64_t> by_signature;
  std::uint64_t seen = 0;
  tables.scan_back(table::task_by_state, key{}.u8(scheduled + 1), [&](std::string_view at, std::string_view) {
    if (read_number(at, 0, 1) != scheduled) return false;
    counted.is_partial = ++seen > scheduled_max;
    if (counted.is_partial) return false;
    const auto status = views::read_status(tables, read_u64(at, 1));
    if (status && status->reason() == v1::REASON_RETRY_BACKOFF && !status->has_sub_plan())
      ++by_signature[status->signature_id()];
    return true;
  });
  for (const auto& [id, count] : by_signature) {
    if (const auto signature = views::read_signature(tables, id)) counted.by_type[signature->type()] += count;
  }
  return counted;
}

}  // namespace hive::core
