#pragma once

#include <filesystem>
#include <memory>

#include "base/file_io.hpp"
#include "base/result.hpp"
#include "persistence/store.hpp"

/// Access to the data folder of a stopped node. Files that root creates there get the owner of data.mdb.
/// not_found: the folder has no data. unavailable: a node is using it.
namespace hive::hivectl {

/// Keeps a node from starting, without reading the data.
result<unique_fd> lock_stopped(const std::filesystem::path& data_dir);

/// Replays the redo log, as the node would.
result<std::unique_ptr<persistence::store>> open_stopped(const std::filesystem::path& data_dir);

}  // namespace hive::hivectl
