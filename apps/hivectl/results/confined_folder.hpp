#pragma once

#include <cstdint>
#include <ctime>
#include <filesystem>
#include <string>
#include <utility>

#include "base/file_io.hpp"
#include "base/result.hpp"

namespace hive::hivectl {

/// What is at a path, without following links.
struct path_state {
  enum class kind { absent, file, folder, link, other };
  kind what = kind::absent;
  std::string stamp;  // changes whenever a file or link does
  std::uint64_t bytes = 0;
};

/// A folder whose operations never follow a link, and refuse a path that leaves it. Errors have the field "path".
class confined_folder {
 public:
  /// Creates the folder if it is missing. `root` itself may be a link.
  static result<confined_folder> open(const std::filesystem::path& root);

  [[nodiscard]] const std::filesystem::path& root() const { return root_; }

  /// A path that leads through a file or link is absent.
  [[nodiscard]] result<path_state> inspect(const std::string& path) const;
  /// `flags` are those of open(2).
  [[nodiscard]] result<unique_fd> open_file(const std::string& path, int flags) const;

  /// These create the folders above the new path.
  [[nodiscard]] result<void> make_folder(const std::string& path) const;
  [[nodiscard]] result<void> make_link(const std::string& path, const std::string& target) const;
  [[nodiscard]] result<void> move(const std::string& from, const std::string& to) const;

  /// Sets the modification time, if the file system allows it.
  void set_time(const std::string& path, std::timespec time) const;

  /// Removes any file, link or empty folder at the path, and the empty folders above it. Leaves a folder with content.
  [[nodiscard]] result<void> remove(std::string path) const;

  /// The error for errno.
  [[nodiscard]] error failure(const char* action, const std::string& path) const;

 private:
  confined_folder(std::filesystem::path root, unique_fd opened) : root_(std::move(root)), opened_(std::move(opened)) {}

  /// Not open after a failure, which is in errno.
  [[nodiscard]] unique_fd open_parent(const std::string& path, bool creates) const;

  std::filesystem::path root_;
  unique_fd opened_;
};

}  // namespace hive::hivectl
