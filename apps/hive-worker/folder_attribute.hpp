#pragma once

#include <filesystem>
#include <string>
#include <string_view>
#include <vector>

#include "base/file_io.hpp"

namespace hive::apps {

/// An extended attribute of a folder: a short text that all users of the folder can read, but that no listing shows.
class folder_attribute {
 public:
  /// Whether only this machine uses the folder. Others may not see its attributes, and never see a hold().
  static bool is_local(const std::filesystem::path& folder);
  static std::vector<std::string> names_in(const std::filesystem::path& folder);

  folder_attribute(const std::filesystem::path& folder, std::string name);

  [[nodiscard]] const std::string& name() const { return name_; }
  /// Empty if the folder lacks the attribute.
  [[nodiscard]] std::string read() const;
  /// Replaces the text atomically. Returns false if the file system has no attributes, or no room for this one.
  bool write(std::string_view text);
  void remove();

  /// Marks the attribute as in use by `owner`, until this object or its process ends. Returns false if that fails.
  bool hold(const std::string& owner);
  /// Whether another object holds the attribute for `owner`.
  [[nodiscard]] bool is_held(const std::string& owner) const;

 private:
  unique_fd folder_;
  std::string name_;
};

}  // namespace hive::apps
