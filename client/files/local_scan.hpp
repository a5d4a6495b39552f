#pragma once

#include <cstdint>
#include <string>

#include "base/file_tree.hpp"
#include "client/files.hpp"

namespace hive {

/// One piece of a scanned file or folder, which must outlive it.
struct local_piece {
  const scanned_file* tree;
  const v1::TreeEntry* file;
  int index;

  [[nodiscard]] const std::string& hash() const { return file->pieces(index); }
  [[nodiscard]] std::uint32_t bytes() const { return piece_bytes(*file, index); }
  [[nodiscard]] result<std::string> read() const;
  /// The error for a piece that no longer has its size or hash.
  [[nodiscard]] error changed() const;
};

}  // namespace hive
