#include "core/records/folder_items.hpp"

#include <cstdint>

#include "core/records/file_rows.hpp"

namespace hive::core {

result<void> read_parts_for_items(const table_reader& tables, v1::TreeListing& listing) {
  constexpr std::uint64_t paths_max = 20'000;
  constexpr std::uint64_t bytes_max = 1ULL << 40U;
  std::uint64_t paths = 0;
  std::uint64_t bytes = 0;
  for (const v1::TreePart& part : listing.parts()) {
    paths += part.paths();
    bytes += part.file().bytes();
  }
  if (paths > paths_max || bytes > bytes_max) {
    return error{errc::resource_exhausted,
                 "the folder exceeds 20000 paths or 1 TiB; use items_of to run once for each item that made it",
                 "foreach"};
  }
  for (const v1::TreePart& part : listing.parts())
    listing.mutable_entries()->MergeFrom(require_listing(tables, part.file().tree()).entries());
  return {};
}

}  // namespace hive::core
