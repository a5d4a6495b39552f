#include "core/tasks/task_log.hpp"

#include <algorithm>
#include <vector>

#include "core/records/log_row.hpp"

namespace hive::core {
namespace {

/// Behind the log's last row if that is short: one task may report a byte at a time.
void put_log_chunk(context& on, task_id id, const v1::TaskLogChunk& chunk) {
  const key own_row = key{}.u64(id.value).u64(chunk.offset());
  std::string row{own_row.view()};
  std::string value;
  on.tables.scan_back(table::task_log, own_row, [&](std::string_view last, std::string_view before) {
    if (read_u64(last, 0) == id.value && is_open_log_row(before)) {
      row = last;
      value = before;
    }
    return false;
  });
  // Messages that stand one behind another are one, with the chunks of both.
  v1::TaskLogRow added;
  *added.add_chunks() = chunk;
  added.AppendToString(&value);
  on.tables.put(table::task_log, row, value);
}

/// Erases the rows that begin after the log's first half, and before the last half of a log that ends at `end`.
void drop_log_middle(context& on, task_id id, v1::TaskStatus& status, std::uint64_t end) {
  const std::uint64_t half = on.state.limits.log_bytes_max / 2;
  std::vector<std::uint64_t> offsets;
  on.tables.scan(table::task_log, key{}.u64(id.value).u64(half + 1), [&](std::string_view at, std::string_view) {
    if (read_u64(at, 0) != id.value || read_u64(at, 8) + half >= end) return false;
    offsets.push_back(read_u64(at, 8));
    return offsets.size() < on.state.limits.sweep_steps_max;
  });
  for (const std::uint64_t offset : offsets) on.tables.erase(table::task_log, key{}.u64(id.value).u64(offset));
  if (!offsets.empty()) status.set_log_truncated(true);
}

}  // namespace

void add_log(context& on, task_id id, v1::TaskStatus& status, v1::TaskLogChunk::Stream stream, std::string_view data) {
  const std::uint64_t bytes_max = on.state.limits.log_bytes_max;
  const bool keeps_end = (status.run().is_guarded() || status.parent().is_persistent());
  const std::uint64_t room = bytes_max - (keeps_end ? 0 : std::min(bytes_max, status.log_bytes()));
  if (room < data.size()) status.set_log_truncated(true);
  if (room == 0 || data.empty()) return;
  v1::TaskLogChunk chunk;
  chunk.set_offset(status.log_bytes());
  chunk.set_stream(stream);
  chunk.set_data(std::string{data.substr(0, room)});
  chunk.set_attempt(status.attempt());
  chunk.set_time_unix_ms(on.now);
  const std::uint64_t end = status.log_bytes() + chunk.data().size();
  if (end > bytes_max) drop_log_middle(on, id, status, end);
  put_log_chunk(on, id, chunk);
  status.set_log_bytes(end);
  emit_task(on, event_name::task_logged, id, status);
}

}  // namespace hive::core
