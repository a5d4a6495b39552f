#pragma once

#include <vector>

#include "core/tables/table.hpp"
#include "hive/v1/cluster.pb.h"

namespace hive::core {

/// The objects of the file store that these tables need, by hash: every piece that is stored or belongs to a tree.
/// Pieces that were only announced are left out.
std::vector<v1::BackupPiece> list_backup_pieces(const table_reader& tables);

}  // namespace hive::core
