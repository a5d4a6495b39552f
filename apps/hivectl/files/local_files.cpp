#include "apps/hivectl/files/local_files.hpp"

#include <unistd.h>
#include <algorithm>
#include <iostream>
#include <system_error>
#include <utility>

#include "apps/hivectl/files/file_arguments.hpp"
#include "apps/hivectl/files/ignored_paths.hpp"
#include "apps/hivectl/output/progress.hpp"
#include "apps/hivectl/output/terminal_text.hpp"
#include "base/file_tree.hpp"
#include "base/text.hpp"
#include "base/utf8.hpp"
#include "core/plan_documents/skipped_links.hpp"
#include "core/plan_validation/plan_validator.hpp"

namespace hive::hivectl {
namespace {

constexpr std::size_t named_max = 5;

bool is_hidden_path(const std::string& path) { return path.starts_with('.') || path.find("/.") != std::string::npos; }

/// Mentions --follow-links if a folder with links cannot be stored.
error with_link_advice(error failure, const std::filesystem::path& path, bool follows_links) {
  if (follows_links || failure.field != "path") return failure;
  std::error_code unknown;
  int seen = 0;
  for (std::filesystem::recursive_directory_iterator at{path, unknown}, end;
       !unknown && at != end && ++seen <= tree_paths_max; at.increment(unknown)) {
    if (!at->is_symlink(unknown)) continue;
    failure.message += "; to upload the targets of links, add --follow-links";
    break;
  }
  return failure;
}

/// Whether an upload of `folder` would include the canonical path `inner`. The scan has ruled out loops of links.
bool upload_includes(const std::filesystem::path& folder, const std::filesystem::path& inner, bool follows_links,
                     bool skips_ignored) {
  namespace fs = std::filesystem;
  ignored_paths ignored{folder};
  const auto is_left_out = [&](const fs::path& path) {
    const std::string below = path.lexically_relative(folder).lexically_normal().string();
    if (!skips_ignored || below == ".") return false;
    const auto found = ignored.contains(std::string{trim(below, "/")}, /*is_folder=*/true);
    return found && *found;
  };
  const auto holds_it = [&](const fs::path& path) {
    std::error_code failure;
    const fs::path real = fs::canonical(path, failure);
    return !failure && std::mismatch(real.begin(), real.end(), inner.begin(), inner.end()).first == real.end() &&
           !is_left_out(path / inner.lexically_relative(real));
  };
  std::error_code unknown;
  if (!fs::is_directory(folder, unknown)) return false;
  if (holds_it(folder)) return true;
  if (!follows_links) return false;
  for (fs::recursive_directory_iterator at{folder, fs::directory_options::follow_directory_symlink, unknown}, end;
       !unknown && at != end; at.increment(unknown)) {
    if (at->is_symlink(unknown) && holds_it(at->path())) return true;
    if (is_left_out(at->path())) at.disable_recursion_pending();
  }
  return false;
}

/// Names the ignored paths of a folder, because they may be the data that a step needs.
void report_ignored(const std::filesystem::path& folder, std::vector<std::string> paths) {
  if (paths.empty()) return;
  std::ranges::sort(paths);
  const std::string list = join_first(paths, named_max);
  std::cerr << "note: " << one_line(as_utf8(folder.string() + ": .gitignore leaves out " + list)) << "\n";
}

}  // namespace

void add_follow_links_option(CLI::App& command, bool& follows_links) {
  command.add_flag("--follow-links", follows_links,
                   "In uploaded folders, store the targets of links instead of the links");
}

result<v1::FileRef> local_files::add(const std::filesystem::path& path, bool is_for_plan) {
  const std::pair key{path.string(), is_for_plan};
  if (const auto known = by_path_.find(key); known != by_path_.end()) return files_[known->second].reference;
  transfer_options options;
  options.follows_links = follows_links_;
  ignored_paths ignored{path};
  std::vector<std::string> reported;
  bool keeps_data = false;  // hidden paths, such as .gitkeep, do not count
  const auto leaves_out = [&](const std::string& inner, bool is_folder) -> result<bool> {
    if (!reported.empty() && inner.starts_with(reported.back() + '/')) return false;
    auto is_ignored = ignored.contains(inner, is_folder);
    const bool is_expected = ignored_paths::is_litter(inner.substr(inner.rfind('/') + 1));
    if (is_ignored && *is_ignored && !is_expected) reported.push_back(inner);
    keeps_data = keeps_data || (is_ignored && !*is_ignored && !is_folder && !is_hidden_path(inner));
    return is_ignored;
  };
  if (is_for_plan) options.leaves_out = leaves_out;
  auto file = file_client::scan(path, options);
  if (!file) return with_link_advice(file.failure(), path, follows_links_);
  if (!keeps_data && !std::ranges::all_of(reported, is_hidden_path)) {
    std::ranges::sort(reported);
    return error{errc::invalid_argument,
                 as_utf8(path.string() + ": .gitignore leaves out all its files (" + join_first(reported, named_max)) +
                     "); move those rules to a .gitignore above the folder, or make the folder an external input",
                 {}};
  }
  report_ignored(path, std::move(reported));
  for (const v1::TreeEntry& entry : file->listing.entries())
    has_links_ = has_links_ || entry.kind() == v1::TreeEntry::LINK;
  const auto [same, is_new] = by_tree_.emplace(file->reference.tree(), files_.size());
  if (is_new) files_.push_back(*std::move(file));
  by_path_[key] = same->second;
  return files_[same->second].reference;
}

plan_files::local_file_finder local_files::finder() {
  return [this](const std::string& path) { return add(path, /*is_for_plan=*/true); };
}

bool local_files::covers(const std::filesystem::path& path) const {
  std::error_code unknown;
  const auto wanted = std::filesystem::absolute(path, unknown).lexically_normal();
  return std::ranges::any_of(by_path_, [&](const auto& added) {
    const auto below =
        wanted.lexically_relative(std::filesystem::absolute(added.first.first, unknown).lexically_normal());
    return !below.empty() && *below.begin() != "..";
  });
}

result<void> local_files::check_output_dir(const std::string& output_dir) const {
  if (output_dir.empty()) return {};
  std::error_code unknown;  // opening the folder reports it
  const auto real = std::filesystem::weakly_canonical(std::filesystem::absolute(output_dir, unknown), unknown);
  for (const auto& added : by_path_) {
    const auto& [folder, skips_ignored] = added.first;
    if (!upload_includes(folder, real, follows_links_, skips_ignored)) continue;
    return error{errc::invalid_argument,
                 as_utf8(output_dir + " is in the uploaded folder " + folder) +
                     ", so the results would become inputs of the next run; use a folder outside it",
                 "--output-dir"};
  }
  return {};
}

result<void> local_files::check_links(const packed_plan& plan) const {
  if (!has_links_) return {};
  auto valid = core::validate_plan(plan.document(), {});
  if (!valid) return {};  // the node decides, by its own limits
  v1::BeginPlan begin;
  begin.mutable_document()->set_arguments(std::move(valid->arguments));
  *begin.mutable_documents() = std::move(valid->documents);
  const auto checked = core::check_skipped_links(begin, valid->steps, [this](const std::string& tree) {
    const auto found = by_tree_.find(tree);
    return found == by_tree_.end() ? v1::TreeListing{} : files_[found->second].listing;
  });
  if (!checked) return checked.failure();
  return {};
}

result<void> local_files::upload(const client& connection) const {
  constexpr std::size_t announced_files_min = 1'000;
  if (files_.empty()) return {};
  transfer_options options = shown_transfer();
  if (files_.size() >= announced_files_min && ::isatty(STDERR_FILENO) != 1) {  // a log has no progress bar
    options.on_progress = [this, next_tenth = std::uint64_t{0}](std::uint64_t done, std::uint64_t total) mutable {
      if (total == 0 || done * 10 / total < next_tenth) return;
      next_tenth = done * 10 / total + 1;
      std::cerr << "uploading " << files_.size() << " files: " << byte_count(done) << " of " << byte_count(total)
                << "\n";
    };
  }
  return file_client{connection}.put_all(files_, options);
}

}  // namespace hive::hivectl
