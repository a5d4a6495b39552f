#pragma once

#include <cstddef>
#include <cstdint>
#include <optional>
#include <string_view>

/// The layout of a row with a checksum (docs/internals/storage.md#checksums). A large row has a second checksum for its
/// value, so that its key and size can be trusted without reading the value.
namespace hive::persistence {

constexpr std::size_t small_value_bytes_max = 1'024;
constexpr std::size_t small_header_bytes = 4;
constexpr std::size_t large_header_bytes = 24;
/// What LMDB keeps on one overflow page.
constexpr std::size_t page_value_bytes = 4'080;

constexpr std::size_t header_bytes_of(std::size_t value_bytes) {
  return value_bytes > small_value_bytes_max ? large_header_bytes : small_header_bytes;
}

/// Fills header_bytes_of(value.size()) bytes. `first_part` is 0 if the value follows the header.
void write_row_header(char* header, std::string_view key, std::string_view value, std::uint64_t first_part);

/// A row whose key and header are intact.
struct checked_row {
  std::string_view value;  // empty if it is stored in parts
  std::size_t value_bytes = 0;
  std::uint64_t value_hash = 0;  // of a large row
  std::uint64_t first_part = 0;

  /// Returns nothing if the row is damaged. Reads at most small_value_bytes_max bytes of the value.
  static std::optional<checked_row> parse(std::string_view key, std::string_view stored);

  [[nodiscard]] bool is_large() const { return value_bytes > small_value_bytes_max; }
  /// Whether this is the value that a large row was written with.
  [[nodiscard]] bool matches(std::string_view whole) const;
  [[nodiscard]] std::uint64_t part_count() const {
    return first_part == 0 ? 0 : (value_bytes + page_value_bytes - 1) / page_value_bytes;
  }
};

}  // namespace hive::persistence
