#pragma once

#include <cstddef>
#include <cstdint>
#include <limits>
#include <string>
#include <string_view>
#include <vector>

#include "base/result.hpp"

namespace hive {

/// Keeps objects by name: a folder, or an S3 bucket. Thread-safe, and every call may block. A name always stands for
/// the same bytes, but for the store's mark. Failures are unavailable, or resource_exhausted if the store is full.
class piece_store {
 public:
  static constexpr std::size_t names_listed_max = 100;

  piece_store() = default;
  piece_store(const piece_store&) = delete;
  piece_store& operator=(const piece_store&) = delete;
  virtual ~piece_store() = default;

  /// Returns once the object is durable.
  virtual result<void> put(const std::string& name, std::string_view bytes) = 0;
  /// not_found if there is no such object. Of an object that is larger than a piece, only a part is returned.
  virtual result<std::string> get(const std::string& name) = 0;
  /// The size of an object; not_found if there is none.
  virtual result<std::uint64_t> size_of(const std::string& name) = 0;
  /// Up to `names_listed_max` names that start with `prefix`, which is a folder and the start of a name in it.
  virtual result<std::vector<std::string>> list(const std::string& prefix) = 0;
  /// Succeeds also if there is no such object.
  virtual result<void> remove(const std::string& name) = 0;

  /// Removes what writes that were interrupted long ago have left behind.
  virtual void remove_leftovers() {}

  /// How many more bytes the store should take, as far as it can tell. put() does not enforce this.
  [[nodiscard]] virtual std::uint64_t room_bytes() const { return std::numeric_limits<std::uint64_t>::max(); }
  /// The size of the disk; 0 if it is not known.
  [[nodiscard]] virtual std::uint64_t capacity_bytes() const { return 0; }
  /// Whether a call costs a request over the network.
  [[nodiscard]] virtual bool is_remote() const { return false; }
  /// Makes the calls under way, and all later ones, fail soon.
  virtual void abort_calls() {}
};

}  // namespace hive
