#pragma once

#include <cstdint>
#include <string>
#include <string_view>

#include "base/result.hpp"

namespace hive {

/// Keeps objects by name: a folder, or an S3 bucket. Thread-safe, and every call may block. A name always stands for
/// the same bytes, but for the store's mark. Failures are unavailable, or resource_exhausted if the store is full.
class piece_store {
 public:
  piece_store() = default;
  piece_store(const piece_store&) = delete;
  piece_store& operator=(const piece_store&) = delete;
  virtual ~piece_store() = default;

  /// Returns once the object is durable.
  virtual result<void> put(const std::string& name, std::string_view bytes) = 0;
  /// not_found if there is no such object. Of an object that is larger than a piece, only a part is returned.
  virtual result<std::string> get(const std::string& name) = 0;
  /// Succeeds also if there is no such object.
  virtual result<void> remove(const std::string& name) = 0;

  /// The size of the disk; 0 if it is not known.
  [[nodiscard]] virtual std::uint64_t capacity_bytes() const { return 0; }
  /// Whether a call costs a request over the network.
  [[nodiscard]] virtual bool is_remote() const { return false; }
  /// Makes the calls under way, and all later ones, fail soon.
  virtual void abort_calls() {}
};

}  // namespace hive
