#pragma once

#include <cstddef>
#include <filesystem>
#include <fstream>
#include <string>
#include <string_view>

namespace hive::test {

/// Flips one bit at every place where the file has this text, counted from the text's start. The file may be in use.
/// Returns the number of places.
inline int flip_bit_at(const std::filesystem::path& path, std::string_view text, std::size_t bit) {
  std::fstream file{path, std::ios::in | std::ios::out | std::ios::binary};
  std::string content(std::filesystem::file_size(path), '\0');
  file.read(content.data(), static_cast<std::streamsize>(content.size()));
  int places = 0;
  for (auto at = content.find(text); at != std::string::npos; at = content.find(text, at + 1), ++places) {
    file.seekp(static_cast<std::streamoff>(at + bit / 8));
    file.put(static_cast<char>(static_cast<unsigned char>(content.at(at + bit / 8)) ^ (1U << (bit % 8))));
  }
  return places;
}

}  // namespace hive::test
