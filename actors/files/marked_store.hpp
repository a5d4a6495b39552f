#pragma once

#include <atomic>
#include <chrono>
#include <cstdint>
#include <mutex>
#include <optional>
#include <string>
#include <string_view>

#include "actors/context/piece_store.hpp"
#include "actors/context/service_context.hpp"
#include "actors/files/shared_check.hpp"
#include "hive/v1/files.pb.h"

namespace hive {

/// The node's piece store, guarded by the cluster's mark. Without the mark, a folder that is not mounted would look
/// like one that has lost all its pieces. Keeps service_context::file_store_trouble. Thread-safe; every call may block.
class marked_store {
 public:
  /// An object whose bytes have the right hash.
  struct whole_object {
    v1::ChangeFiles::Object object;
    std::string bytes;
  };

  /// The context must have a piece store.
  explicit marked_store(service_context& context) : context_(context), store_(*context.pieces) {}

  /// Reads the mark. True: the store is this cluster's own. A store without a mark gets ours if nothing can be missing
  /// in it; otherwise it is unavailable.
  result<bool> check_mark();
  /// Like check_mark(), but trusts an earlier answer of a remote store until a call fails.
  result<void> check_reachable();
  /// Shows wrong keys to the operator before the first upload does. Writes nothing.
  void try_at_start();
  /// A failed read counts as trouble even while the mark can be read, until this finds that it no longer fails.
  void repeat_failed_read();
  result<void> adopt();
  /// Whether the mark was another cluster's when it was last read.
  [[nodiscard]] bool is_foreign() const { return is_foreign_; }
  /// resource_exhausted if the store's disk cannot take this many more bytes.
  result<void> check_room(std::uint64_t bytes);

  /// A remote store must still have a mark after the write: its address may lead to another bucket for a while.
  result<void> put(const v1::ChangeFiles::Object& object, std::string_view bytes);
  /// data_loss if the store works, but the object is gone or has other bytes.
  result<std::string> get(const v1::ChangeFiles::Object& object);
  /// Like get(), but falls back on the piece's objects of other generations. These exist if release 1.1.0 renamed a
  /// piece that it missed, or if the store is older or newer than the tables.
  result<whole_object> find(const v1::ChangeFiles::Object& object);
  /// False also if the store fails.
  bool has_size(const v1::ChangeFiles::Object& object, std::uint64_t bytes);
  /// Call only after check_mark() has returned true.
  result<void> remove(const v1::ChangeFiles::Object& object);

  /// Notes why writes fail, and returns the failure as clients get it. The note stays until a write succeeds, or for a
  /// minute.
  error note_write_failure(const error& failure);

 private:
  struct failed_read {
    v1::ChangeFiles::Object object;
    std::string trouble;
  };

  static constexpr std::chrono::milliseconds mark_check_patience{500};

  [[nodiscard]] std::string location() const;
  error note_failure(const error& failure);
  /// What is wrong with a store that can be reached; empty: nothing.
  [[nodiscard]] std::string lasting_trouble() const;
  void set_trouble(const std::string& text);

  service_context& context_;
  piece_store& store_;
  std::atomic<bool> was_reachable_{false};
  std::atomic<bool> is_foreign_{false};
  std::atomic<std::chrono::steady_clock::time_point> write_failed_at_{};
  std::mutex trouble_mutex_;
  mutable std::mutex failed_read_mutex_;
  std::optional<failed_read> failed_read_;  // the latest
  shared_check check_after_write_{mark_check_patience};
};

}  // namespace hive
