#include "core/records/log_row.hpp"

#include "core/tables/scans.hpp"
#include "core/tables/table.hpp"

namespace hive::core {
namespace {

/// Purging a log touches few rows however small the pieces were in which it came.
constexpr std::size_t row_bytes = 4096;
/// How a TaskLogRow begins: the tag of its only field. A TaskLogChunk by itself has smaller ones.
constexpr std::string_view merged_row_begin = "\x82\x01";

}  // namespace

v1::TaskLogRow read_log_row(std::string_view value) {
  v1::TaskLogRow row;
  google::protobuf::MessageLite& whole =
      value.starts_with(merged_row_begin) ? static_cast<google::protobuf::MessageLite&>(row) : *row.add_chunks();
  parse_row(table::task_log, value, whole);
  return row;
}

bool is_open_log_row(std::string_view value) { return value.size() < row_bytes && value.starts_with(merged_row_begin); }

}  // namespace hive::core
