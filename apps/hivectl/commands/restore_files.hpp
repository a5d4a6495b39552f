#pragma once

#include <cstdint>
#include <filesystem>
#include <functional>
#include <string>
#include <vector>

#include "base/result.hpp"

namespace hive::hivectl {

/// Writes the pieces of a backup into a folder store. Objects that the store already has stay as they are, unless they
/// are damaged. Until keep() is called, the destructor removes everything that was added.
class store_restorer {
 public:
  /// A restore by root gives the new files to the owner of `data_dir`.
  store_restorer(std::filesystem::path store, std::filesystem::path data_dir);
  ~store_restorer();
  store_restorer(const store_restorer&) = delete;
  store_restorer& operator=(const store_restorer&) = delete;
  store_restorer(store_restorer&&) = delete;
  store_restorer& operator=(store_restorer&&) = delete;

  /// Whether a cluster has marked the store as its own.
  [[nodiscard]] bool is_marked() const;

  /// Copies the pieces between the offsets `begin` and `end` of the backup, and then writes `mark` unless it is empty.
  /// Everything is on disk when it returns the number of pieces. `on_offset` gets the offset that has been reached.
  result<std::uint64_t> restore(const std::filesystem::path& backup, std::uint64_t begin, std::uint64_t end,
                                const std::string& mark, const std::function<void(std::uint64_t)>& on_offset);

  void keep() { added_.clear(); }

 private:
  result<void> add_folder(const std::filesystem::path& folder);
  result<void> add_object(const std::string& name, std::string bytes);
  [[nodiscard]] result<void> sync() const;

  std::filesystem::path store_;
  std::filesystem::path data_dir_;
  std::vector<std::filesystem::path> added_;  // a folder comes before its content
};

/// The error for a failed system call, from errno: "cannot WHAT PATH: reason".
error restore_failure(const std::string& what, const std::filesystem::path& path);

}  // namespace hive::hivectl
