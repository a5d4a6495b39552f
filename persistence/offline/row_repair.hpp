#pragma once

#include <cstddef>
#include <cstdint>
#include <filesystem>
#include <string>
#include <vector>

#include "base/result.hpp"
#include "persistence/offline/file_rewrite.hpp"

/// Finds and treats the rows of a stopped node's data file that do not match their checksums. The redo log is not read.
/// The caller must hold the folder's lock.
namespace hive::persistence {

struct damaged_row {
  std::size_t tree = 0;        // a core::table, or core::table_count for a block of a sorted run
  std::uint64_t position = 0;  // among the tree's rows that have a checksum
  std::string name;            // as in the node's message
  std::string key;             // may be wrong, like the value
  std::string value;
};

struct row_findings {
  std::uint64_t checked_rows = 0;
  std::vector<std::string> corrected;  // the rows' names
  std::vector<damaged_row> damaged;    // the others, in the order of the file
};

/// Corrects each row that is one bit away from its checksum. That byte is overwritten in place, which needs no room,
/// cannot be torn, and puts a flipped key back in order. `found` is also valid after a failure.
/// data_loss: the pages around the rows are damaged, or too many rows are.
result<void> correct_rows(const std::filesystem::path& file, const stage_progress& on_progress, row_findings& found);

/// Erases those rows from a copy of the file, which leaves its tables inconsistent.
result<void> erase_rows(const std::filesystem::path& copy, const std::vector<damaged_row>& rows);

}  // namespace hive::persistence
