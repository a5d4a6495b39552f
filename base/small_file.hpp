#pragma once

#include <cstddef>
#include <fstream>
#include <string>

#include "base/file_io.hpp"
#include "base/result.hpp"

namespace hive {

/// A file of at most `bytes_max`, which is a whole number of KiB. The failure is `unavailable`, and names the path.
inline result<std::string> read_small_file(const std::string& path, std::size_t bytes_max = 1UL << 20U) {
  std::ifstream file(path, std::ios::binary);
  std::string text = read_up_to(file, bytes_max + 1);
  if (file.eof()) return text;
  const std::size_t kibibytes = bytes_max >> 10U;
  const std::string limit =
      kibibytes % 1024 == 0 ? std::to_string(kibibytes / 1024) + " MiB" : std::to_string(kibibytes) + " KiB";
  return error{errc::unavailable, path + " cannot be read, or is larger than " + limit, {}};
}

}  // namespace hive
