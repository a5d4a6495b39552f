#pragma once

#include <algorithm>
#include <filesystem>
#include <fstream>

#include "core/tables/keys.hpp"
#include "persistence/store.hpp"

namespace hive::persistence::testing {

inline store_options options_for(const std::filesystem::path& folder, std::uint64_t map_bytes = 64ULL << 20) {
  store_options options;
  options.folder = folder;
  options.map_bytes_max = map_bytes;
  return options;
}

/// Reads the whole copy into a new data folder.
inline result<void> save_copy(store_copy& copy, const std::filesystem::path& folder) {
  constexpr std::uint64_t step = 300'000;
  std::filesystem::create_directories(folder);
  std::ofstream file{folder / "data.mdb", std::ios::binary};
  for (std::uint64_t offset = 0; offset < copy.bytes(); offset += step) {
    const auto data = copy.read(offset, std::min(step, copy.bytes() - offset));
    if (!data) return data.failure();
    file << *data;
  }
  return {};
}

inline result<void> copy_to(store& source, const std::filesystem::path& folder) {
  const auto copy = source.open_copy();
  if (!copy) return copy.failure();
  return save_copy(**copy, folder);
}

}  // namespace hive::persistence::testing
