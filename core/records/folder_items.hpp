#pragma once

#include "base/result.hpp"
#include "core/tables/table.hpp"
#include "hive/v1/files.pb.h"

namespace hive::core {

/// Adds the entries of the listing's parts. resource_exhausted if one command cannot turn them into items.
result<void> read_parts_for_items(const table_reader& tables, v1::TreeListing& listing);

}  // namespace hive::core
