#pragma once

#include <atomic>
#include <chrono>
#include <cstdint>
#include <deque>
#include <mutex>
#include <optional>
#include <string>
#include <thread>

#include "base/file_io.hpp"
#include "persistence/lmdb/lmdb_tables.hpp"

namespace hive::persistence {

/// LMDB's compacted copy of a data file. It comes through a pipe as it is read, and takes no room on any disk.
class lmdb_copy final : public store_copy {
 public:
  using clock = std::chrono::steady_clock;

  explicit lmdb_copy(lmdb_context& file) : file_(file) {}
  ~lmdb_copy() override { release(); }

  /// Nobody may write to the file meanwhile. Returns false if a checkpoint is half done.
  result<bool> start();
  /// Makes all further reads fail. The copy does not use the file afterwards.
  void end(const error& why);

  [[nodiscard]] std::uint64_t bytes() const override { return bytes_; }
  result<std::string> read(std::uint64_t offset, std::size_t size) override;
  result<void> inspect(const std::function<void(const core::table_reader&)>& visit) override;

  // These never wait.
  /// Whether it still keeps the file from reusing pages.
  [[nodiscard]] bool is_pinning() const { return is_pinning_; }
  /// Whether more than its first block was read. A member learns from that block that it has no room.
  [[nodiscard]] bool has_begun() const;
  /// From 0 to 1.
  [[nodiscard]] double progress() const { return static_cast<double>(taken_) / static_cast<double>(bytes_); }
  [[nodiscard]] clock::time_point advanced_at() const { return advanced_at_; }

 private:
  result<void> take_block();
  void clear_redo_point(std::string& block);
  result<void> advance_to(std::uint64_t end);
  void release();

  lmdb_context& file_;
  std::mutex mutex_;
  std::optional<lmdb_snapshot> rows_;  // the state that LMDB is copying
  unique_fd pipe_;
  std::thread copier_;
  int copier_code_ = MDB_SUCCESS;
  std::string redo_point_;
  std::size_t redo_offset_ = 0;  // on its page
  bool is_redo_cleared_ = false;
  verification verified_;
  std::deque<std::string> blocks_;  // the newest ones, for reads that are repeated
  std::uint64_t first_block_ = 0;
  std::optional<error> failure_;
  std::uint64_t bytes_ = 0;
  std::atomic<std::uint64_t> taken_ = 0;
  std::atomic<bool> is_pinning_ = true;
  std::atomic<clock::time_point> advanced_at_ = clock::now();
};

}  // namespace hive::persistence
