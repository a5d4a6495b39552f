#pragma once

#include <atomic>
#include <cstdint>
#include <filesystem>
#include <memory>

#include "base/result.hpp"
#include "persistence/lmdb/lmdb_tables.hpp"
#include "persistence/store.hpp"

namespace hive::persistence {

/// DATA_FOLDER/data.mdb: an LMDB environment with the tables, the version of its format and the redo point. Safe mode
/// only: no NOSYNC, NOMETASYNC, WRITEMAP or MAPASYNC. Reads from any thread, writes from one at a time.
class lmdb_file {
 public:
  /// Makes the file if the folder is new. failed_precondition: another format. data_loss: damaged or missing.
  /// After recorded damage, it checks every page and row first.
  static result<std::unique_ptr<lmdb_file>> open(const store_options& options);
  /// Opens a file that has passed check_file() and that nobody else uses, without writing to it or beside it. Only
  /// context() and page_bytes() work, and the trees are open only if the format has checksums. `flags` is MDB_RDONLY or
  /// 0. Throws lmdb::error.
  static result<std::unique_ptr<lmdb_file>> open_stopped(const std::filesystem::path& file, unsigned flags);
  ~lmdb_file();
  lmdb_file(const lmdb_file&) = delete;
  lmdb_file& operator=(const lmdb_file&) = delete;

  [[nodiscard]] lmdb_context& context() { return context_; }
  [[nodiscard]] const lmdb_context& context() const { return context_; }
  [[nodiscard]] const redo_point& redo() const { return redo_; }
  /// In a transaction of its own.
  result<void> write_redo(const redo_point& point);

  [[nodiscard]] std::uint64_t map_bytes() const { return map_bytes_; }
  [[nodiscard]] std::uint32_t page_bytes() const { return page_bytes_; }
  /// Of the tables, as of the last write.
  [[nodiscard]] std::uint64_t used_bytes() const {
    return context_.pages.used.load(std::memory_order_relaxed) * page_bytes_;
  }

 private:
  struct env_closer {
    void operator()(MDB_env* env) const;
  };

  explicit lmdb_file(MDB_env* env, const std::filesystem::path& file);
  result<void> start(const store_options& options);
  void add_tables();

  std::unique_ptr<MDB_env, env_closer> env_;
  lmdb_context context_;
  redo_point redo_;
  std::uint64_t map_bytes_ = 0;
  std::uint32_t page_bytes_ = 0;
};

}  // namespace hive::persistence
