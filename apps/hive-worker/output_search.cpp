#include "apps/hive-worker/output_search.hpp"

#include <cstddef>
#include <set>
#include <string_view>
#include <system_error>
#include <utility>

#include "base/file_tree.hpp"
#include "base/glob_pattern.hpp"
#include "base/text.hpp"
#include "base/utf8.hpp"

namespace hive::apps {
namespace {

namespace fs = std::filesystem;

/// Reads each folder once, with all parts of the pattern that its entries may match.
class glob_search {
 public:
  glob_search(fs::path folder, const std::set<std::string>& inputs, const std::string& pattern, std::stop_token stop)
      : folder_(std::move(folder)),
        pattern_(pattern),
        parts_(split(pattern, '/')),
        stop_(std::move(stop)),
        inputs_(inputs) {}

  result<found_output> run() {
    std::size_t first = 0;
    for (; !is_last(first); ++first) {
      const auto name = literal_of_glob(parts_[first]);
      if (!name) break;
      if (inputs_.contains(base_ + *name) && !is_real_folder(base_ + *name)) return found_output{};
      base_ += *name + "/";
    }
    std::set<std::size_t> parts;
    add_part(parts, first);
    if (auto searched = search(base_, parts); !searched) return searched.failure();
    return found_output{folder_ / base_, std::move(matches_)};
  }

 private:
  [[nodiscard]] bool is_last(std::size_t part) const { return part + 1 == parts_.size(); }

  /// A link among the inputs is not followed, because it leads to inputs under other names.
  [[nodiscard]] bool is_real_folder(const std::string& path) const {
    std::error_code ignored;
    return fs::is_directory(fs::symlink_status(folder_ / path, ignored));
  }

  /// `**` may stand for no folder, so the part after it applies too.
  void add_part(std::set<std::size_t>& parts, std::size_t part) const {
    for (; !is_last(part) && parts_[part] == "**"; ++part) parts.insert(part);
    parts.insert(part);
  }

  // NOLINTBEGIN(misc-no-recursion): the system bounds the length of a path
  result<void> search(const std::string& prefix, const std::set<std::size_t>& parts) {
    std::error_code failure;
    for (fs::directory_iterator at{folder_ / prefix, failure}, end; !failure && at != end; at.increment(failure)) {
      if (stop_.stop_requested()) return error{errc::unavailable, "the search was stopped", {}};
      if (auto visited = visit(*at, prefix, parts); !visited) return visited;
    }
    if (!failure || failure == std::errc::no_such_file_or_directory || failure == std::errc::not_a_directory) return {};
    return error{errc::invalid_argument, "cannot read ./" + as_utf8(prefix) + ": " + failure.message(), {}};
  }

  result<void> visit(const fs::directory_entry& entry, const std::string& prefix, const std::set<std::size_t>& parts) {
    const std::string name = entry.path().filename().string();
    const std::string path = prefix + name;
    const bool is_input = inputs_.contains(path);
    if ((is_input && !is_real_folder(path)) || path.starts_with(".hive-")) return {};
    std::set<std::size_t> inner_parts;
    for (const std::size_t part : parts) {
      // Within an input folder that matches, everything new does.
      const bool is_in_match = part == parts_.size();
      if (!is_in_match && !matches_glob(parts_[part], name)) continue;
      if (is_in_match || is_last(part)) return is_input ? search(path + "/", {parts_.size()}) : add_match(path);
      std::error_code ignored;
      if (parts_[part] != "**") {
        add_part(inner_parts, part + 1);
      } else if (!entry.is_symlink(ignored)) {
        add_part(inner_parts, part);
      }
    }
    return inner_parts.empty() ? result<void>{} : search(path + "/", inner_parts);
  }
  // NOLINTEND(misc-no-recursion)

  result<void> add_match(const std::string& path) {
    if (std::ssize(matches_) == tree_paths_max) {
      return error{
          errc::invalid_argument, "more than " + std::to_string(tree_paths_max) + " paths match " + pattern_, {}};
    }
    matches_.push_back(path.substr(base_.size()));
    return {};
  }

  fs::path folder_;
  const std::string& pattern_;
  std::vector<std::string_view> parts_;
  std::stop_token stop_;
  const std::set<std::string>& inputs_;
  std::string base_;  // the leading folders without wildcards, each with its slash
  std::vector<std::string> matches_;
};

}  // namespace

result<found_output> find_output(const fs::path& folder, const std::set<std::string>& inputs,
                                 const v1::OutputSpec& output, const std::stop_token& stop) {
  if (output.is_glob()) return glob_search{folder, inputs, output.path(), stop}.run();
  std::error_code ignored;
  return fs::exists(folder / output.path(), ignored) ? found_output{folder, {output.path()}} : found_output{};
}

}  // namespace hive::apps
