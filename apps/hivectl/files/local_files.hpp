#pragma once

#include <CLI/CLI.hpp>
#include <cstddef>
#include <filesystem>
#include <map>
#include <string>
#include <utility>
#include <vector>

#include "client/files.hpp"
#include "plan_files/local_file_finder.hpp"

namespace hive::hivectl {

/// Adds --follow-links.
void add_follow_links_option(CLI::App& command, bool& follows_links);

/// The files and folders on this machine that one command names. The command hashes them all, validates its request,
/// and only then uploads them, unless it is a dry run.
class local_files {
 public:
  explicit local_files(bool follows_links = false) : follows_links_(follows_links) {}

  /// Hashes a file or folder, once for each path. For a plan, a folder goes without the paths that .gitignore names.
  result<v1::FileRef> add(const std::filesystem::path& path, bool is_for_plan = false);
  /// add() for a plan as a function, which this object must outlive.
  plan_files::local_file_finder finder();

  /// One entry for each distinct content.
  [[nodiscard]] const std::vector<scanned_file>& all() const { return files_; }
  /// Whether `path` was added, or lies in a folder that was.
  [[nodiscard]] bool covers(const std::filesystem::path& path) const;

  /// Fails if `output_dir` is in one of these folders, so that the next run would upload the results. Empty means none.
  [[nodiscard]] result<void> check_output_dir(const std::string& output_dir) const;

  /// Fails if a `foreach` of the plan would skip links in these folders, as the node would after the upload.
  [[nodiscard]] result<void> check_links(const packed_plan& plan) const;

  /// Shows its progress on stderr.
  [[nodiscard]] result<void> upload(const client& connection) const;

 private:
  bool follows_links_;
  bool has_links_ = false;
  std::vector<scanned_file> files_;
  std::map<std::pair<std::string, bool>, std::size_t> by_path_;  // true: without its ignored paths
  std::map<std::string, std::size_t> by_tree_;
};

}  // namespace hive::hivectl
