#pragma once

#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

#include "hive/v1/cluster.pb.h"

namespace hive {

/// What stands behind the state in a backup: one page that says how long the state is and its SHA-256, in words. LMDB
/// looks at no page that it does not know of, so the file opens with it as without.
constexpr std::size_t backup_seal_bytes = 4096;

struct backup_seal {
  std::uint64_t bytes = 0;  // of all that stands before it
  std::string sha256;       // in hexadecimal digits
  /// Set in a backup with files: the state has this size, and the pieces follow it.
  std::optional<std::uint64_t> state_bytes = {};
};

/// `backup_seal_bytes` long.
std::string to_text(const backup_seal& seal);
/// None: these last bytes of a file are no seal, as in a backup of a version that made none. A damaged one has no
/// digest, so that nothing fits it.
std::optional<backup_seal> parse_backup_seal(std::string_view last_bytes);

/// In a backup, each piece follows a header: its hash, generation and size, in 64, 16 and 8 hexadecimal digits.
constexpr std::size_t piece_header_bytes = 88;
std::string piece_header(const v1::BackupPiece& piece);
/// None if the text is not a header, or states a size that no piece can have.
std::optional<v1::BackupPiece> parse_piece_header(std::string_view header);

}  // namespace hive
