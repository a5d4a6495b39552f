#include "core/listing/task_view.hpp"
#include "core/queries/queries.hpp"
#include "core/records/log_row.hpp"
#include "core/records/record_reader.hpp"

namespace hive::core {

using namespace views;

namespace {

constexpr std::uint32_t log_answer_bytes = 256 << 10;
constexpr std::uint32_t log_answer_bytes_max = 512 << 10;

}  // namespace

result<v1::Task> get_task(const table_reader& tables, task_id id, bool with_payload, bool with_result) {
  auto status = read_status(tables, id.value);
  auto spec = !status        ? std::nullopt
              : with_payload ? read_spec(tables, id.value)
                             : read_spec_without_payload(tables, id.value);
  if (!status || !spec || !is_visible_task(tables, id.value, *status)) return no_such_task(id);
  return make_task_view(tables, id.value, *std::move(spec), *std::move(status), with_result);
}

result<v1::GetTaskLogsResponse> get_task_logs(const table_reader& tables, const v1::GetTaskLogsRequest& request) {
  const task_id id{request.task_id()};
  const auto status = read_status(tables, id.value);
  if (!status || !is_visible_task(tables, id.value, *status)) return no_such_task(id);
  const auto limit = checked_limit(request.limit_bytes(), log_answer_bytes, log_answer_bytes_max, "limit_bytes");
  if (!limit) return limit.failure();

  v1::GetTaskLogsResponse response;
  response.set_next_offset(request.offset());
  response.set_is_final(is_final_state(status->state()));
  response.set_is_truncated(status->log_truncated());
  if (request.offset() >= status->log_bytes()) return response;
  // The chunk that the offset lies in may begin before it.
  std::string from{key{}.u64(id.value).u64(request.offset()).view()};
  tables.scan_back(table::task_log, std::string{key{}.u64(id.value).u64(request.offset() + 1).view()},
                   [&](std::string_view entry, std::string_view) {
                     if (read_u64(entry, 0) == id.value) from = entry;
                     return false;
                   });
  std::uint64_t bytes_left = *limit;
  tables.scan(table::task_log, from, [&](std::string_view entry, std::string_view value) {
    if (read_u64(entry, 0) != id.value || bytes_left == 0) return false;
    v1::TaskLogRow row = read_log_row(value);
    for (v1::TaskLogChunk& chunk : *row.mutable_chunks()) {
      if (bytes_left == 0) return false;
      const auto begin = chunk.offset();
      const auto skipped = response.next_offset() > begin ? response.next_offset() - begin : 0;
      if (skipped >= chunk.data().size()) continue;
      const auto taken = std::min<std::uint64_t>(chunk.data().size() - skipped, bytes_left);
      chunk.set_data(chunk.data().substr(skipped, taken));
      chunk.set_offset(begin + skipped);
      bytes_left -= taken;
      response.set_next_offset(begin + skipped + taken);
      *response.add_chunks() = std::move(chunk);
    }
    return true;
  });
  return response;
}

}  // namespace hive::core
