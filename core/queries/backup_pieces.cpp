#include "core/queries/backup_pieces.hpp"

#include <string>
#include <string_view>

#include "core/queries/file_queries.hpp"

namespace hive::core {

std::vector<v1::BackupPiece> list_backup_pieces(const table_reader& tables) {
  std::vector<v1::BackupPiece> pieces;
  tables.scan(table::file_piece, {}, [&](std::string_view hash, std::string_view) {
    const auto record = read_needed_piece(tables, std::string{hash});
    if (!record) return true;
    v1::BackupPiece& piece = pieces.emplace_back();
    piece.set_hash(std::string{hash});
    piece.set_generation(record->generation());
    piece.set_bytes(record->bytes());
    return true;
  });
  return pieces;
}

}  // namespace hive::core
