#include "apps/hivectl/results/folder_update.hpp"

#include <algorithm>
#include <ctime>
#include <filesystem>
#include <map>
#include <set>
#include <system_error>
#include <utility>
#include <vector>

#include "apps/hivectl/files/file_arguments.hpp"
#include "apps/hivectl/results/output_record.hpp"
#include "apps/hivectl/results/result_archive.hpp"
#include "base/file_tree.hpp"
#include "base/text.hpp"
#include "base/utf8.hpp"

namespace hive::hivectl {
namespace {

namespace fs = std::filesystem;
using path_kind = path_state::kind;

constexpr const char* folder_content = "folder";
constexpr std::size_t named_obstacles_max = 10;

std::string link_content(const std::string& target) { return "link " + target; }

std::string content_of(const v1::TreeEntry& entry) {
  if (entry.kind() == v1::TreeEntry::FOLDER) return folder_content;
  if (entry.kind() == v1::TreeEntry::LINK) return link_content(entry.target());
  v1::TreeListing single;
  (*single.add_entries() = entry).clear_path();
  return reference_to(single).tree();
}

std::string path_in_folder(const std::string& output, const v1::TreeEntry& entry) {
  return entry.path().empty() ? output : output + "/" + entry.path();
}

/// One path that an output has, or that an earlier update wrote.
struct path_change {
  std::string wanted;    // the content that it should have; empty: none
  std::string present;   // the content that it has; empty: none
  std::string stamp;     // of the present content
  std::string staged;    // where the wanted content waits
  bool is_ours = false;  // an update wrote the present content

  [[nodiscard]] bool needs_writing() const { return !wanted.empty() && wanted != present; }
  /// A file or link replaces another one atomically, without a removal.
  [[nodiscard]] bool needs_removal() const {
    return is_ours && wanted != present && (wanted.empty() || wanted == folder_content || present == folder_content);
  }
};

class folder_update {
 public:
  folder_update(const confined_folder& folder, const file_client& files, const v1::PlanSpec& plan,
                const v1::TaskResult& outputs)
      : folder_(folder), files_(files), plan_(plan), outputs_(outputs) {}

  result<update_counts> run() {
    discard_downloads();
    result<void> done;
    // The first record lets the next update finish this one, if it is interrupted.
    for (const auto stage : {&folder_update::list_wanted, &folder_update::read_present, &folder_update::check_obstacles,
                             &folder_update::download, &folder_update::record, &folder_update::remove_stale,
                             &folder_update::put_in_place, &folder_update::record}) {
      if (done) done = (this->*stage)();
    }
    discard_downloads();
    if (done || !archive_.is_empty()) archive_.finish();
    return done ? result<update_counts>{counts_} : done.failure();
  }

 private:
  using part_visitor = result<void> (folder_update::*)(const std::string& output, const std::string& tree,
                                                       const v1::TreeListing& listing);

  result<void> visit_parts(part_visitor visit) {
    for (const v1::NamedFile& output : outputs_.files()) {
      if (output.name().empty()) continue;
      const auto visit_part = [&](const std::string& tree, const v1::TreeListing& listing) {
        return (this->*visit)(output.name(), tree, listing);
      };
      if (auto visited = files_.for_each_part(output.file().tree(), visit_part); !visited) return visited;
    }
    return {};
  }

  result<void> list_wanted() { return visit_parts(&folder_update::list_part); }

  result<void> list_part(const std::string& output, const std::string& /*tree*/, const v1::TreeListing& listing) {
    if (changes_.size() + static_cast<std::size_t>(listing.entries_size()) > output_paths_max) {
      return error{errc::resource_exhausted,
                   "the outputs have more than " + std::to_string(output_paths_max) +
                       " paths; download them with hivectl file get",
                   "path"};
    }
    if (listing.entries().empty()) changes_[output].wanted = folder_content;
    for (const v1::TreeEntry& entry : listing.entries())
      changes_[path_in_folder(output, entry)].wanted = content_of(entry);
    return {};
  }

  result<void> read_present() {
    const auto earlier = read_output_record(folder_);
    if (!earlier) return earlier.failure();
    for (const auto& written : earlier->paths) changes_.try_emplace(written.first);
    for (auto& [path, change] : changes_) {
      const auto state = folder_.inspect(path);
      if (!state) return state.failure();
      if (state->what == path_kind::absent) continue;
      const auto [first, last] = earlier->paths.equal_range(path);
      const bool is_untouched = first != last && first->second.stamp == state->stamp;
      const auto content = is_untouched ? result<std::string>{first->second.content} : read_content(path, state->what);
      if (!content) return content.failure();
      change.present = *content;
      change.stamp = state->stamp;
      change.is_ours = std::any_of(first, last, [&](const auto& one) { return one.second.content == *content; });
    }
    return {};
  }

  [[nodiscard]] result<std::string> read_content(const std::string& path, path_kind kind) const {
    std::error_code ignored;
    if (kind == path_kind::link) return link_content(fs::read_symlink(folder_.root() / path, ignored).string());
    if (kind != path_kind::file) return std::string{kind == path_kind::folder ? folder_content : "other"};
    const auto file = file_client::reference_of(folder_.root() / path);
    return file ? result<std::string>{file->tree()} : file.failure();
  }

  [[nodiscard]] bool will_remove(const std::string& path) const {
    const auto found = changes_.find(path);
    return found != changes_.end() && found->second.needs_removal();
  }

  /// Whether nothing is left of a folder after the removals.
  [[nodiscard]] bool will_vanish(const std::string& path) const {
    std::error_code failure;
    const fs::path top = folder_.root() / path;
    if (fs::is_empty(top, failure)) return will_remove(path);
    for (fs::recursive_directory_iterator at{top, failure}, end; !failure && at != end; at.increment(failure)) {
      const bool has_content = fs::is_directory(at->symlink_status(failure)) && !fs::is_empty(at->path(), failure);
      if (!has_content && !will_remove(path + at->path().string().substr(top.string().size()))) return false;
    }
    return !failure;
  }

  [[nodiscard]] bool is_obstacle(const std::string& path, const path_change& change) const {
    if (change.present.empty() || change.present == change.wanted) return false;
    return change.present == folder_content ? change.needs_writing() && !will_vanish(path) : !change.is_ours;
  }

  result<void> check_obstacles() {
    std::set<std::string> obstacles;
    std::set<std::string> parents;
    for (const auto& [path, change] : changes_) {
      if (is_obstacle(path, change)) obstacles.insert(path);
      if (!change.needs_writing()) continue;
      for (std::size_t end = path.find('/'); end != std::string::npos; end = path.find('/', end + 1))
        parents.insert(path.substr(0, end));
    }
    for (const std::string& path : parents) {
      const auto state = folder_.inspect(path);
      if (!state) return state.failure();
      if (state->what != path_kind::absent && state->what != path_kind::folder && !will_remove(path))
        obstacles.insert(path);
    }
    return obstacles.empty() ? result<void>{} : refusal(obstacles);
  }

  [[nodiscard]] error refusal(const std::set<std::string>& obstacles) const {
    const auto full_path = [this](const std::string& path) { return as_utf8((folder_.root() / path).string()); };
    return {errc::already_exists,
            "cannot replace or remove what you have created or changed: " +
                join_first(obstacles, named_obstacles_max, full_path) + "; move " +
                (obstacles.size() == 1 ? "it" : "them") + " away first",
            "path"};
  }

  void discard_downloads() const {
    std::error_code ignored;
    fs::remove_all(folder_.root() / downloads_, ignored);
  }

  result<void> download() {
    if (std::ranges::none_of(changes_, [](const auto& one) { return one.second.needs_writing(); })) return {};
    if (auto made = folder_.make_folder(downloads_); !made) return made;
    return visit_parts(&folder_update::download_part);
  }

  result<void> download_part(const std::string& output, const std::string& tree, const v1::TreeListing& listing) {
    const std::string batch = downloads_ + "/" + std::to_string(++staged_count_);
    v1::TreeListing missing;
    for (const v1::TreeEntry& entry : listing.entries()) {
      path_change& change = changes_.at(path_in_folder(output, entry));
      if (!change.needs_writing() || entry.kind() == v1::TreeEntry::FOLDER) continue;
      const std::string name = std::to_string(++staged_count_);
      const bool is_link = entry.kind() == v1::TreeEntry::LINK;
      change.staged = (is_link ? downloads_ : batch) + "/" + name;
      if (!is_link) {
        (*missing.add_entries() = entry).set_path(name);
      } else if (auto made = folder_.make_link(change.staged, entry.target()); !made) {
        return made;
      }
    }
    if (missing.entries().empty()) return {};
    return files_.get_entries(tree, std::move(missing), folder_.root() / batch, shown_transfer());
  }

  /// A file of the user that happens to equal an output stays the user's.
  result<void> record() {
    output_record next{plan_.name(), {}};
    for (const auto& [path, change] : changes_) {
      if (change.is_ours) next.paths.emplace(path, written_path{change.present, change.stamp});
      if (change.needs_writing()) next.paths.emplace(path, written_path{change.wanted, {}});
    }
    return write_output_record(folder_, next);
  }

  /// The user may have changed the path during the download. Folders lose nothing in a removal or a move.
  [[nodiscard]] result<void> check_untouched(const std::string& path, const path_change& change) const {
    const auto state = folder_.inspect(path);
    if (!state) return state.failure();
    if (state->what == path_kind::absent || state->what == path_kind::folder || state->stamp == change.stamp) return {};
    const auto content = read_content(path, state->what);
    return content && *content == change.present ? result<void>{} : refusal({path});
  }

  result<void> remove_stale() {
    for (auto& [path, change] : changes_) {
      if (!change.needs_removal()) continue;
      if (auto checked = check_untouched(path, change); !checked) return checked;
      if (auto archived = archive_.add(path); !archived) return archived;
      if (auto removed = folder_.remove(path); !removed) return removed;
      if (change.wanted.empty()) ++counts_.removed;
      change.is_ours = false;
    }
    return {};
  }

  result<void> put_in_place() {
    ::clock_gettime(CLOCK_REALTIME_COARSE, &written_at_);  // the clock of file times
    for (auto& [path, change] : changes_) {
      if (change.wanted.empty()) continue;
      const auto before = change.wanted == folder_content ? folder_.inspect(path) : result<path_state>{path_state{}};
      // A folder goes with its last stale file, even if it is wanted as an empty one.
      const bool is_lost_folder = change.wanted == folder_content && (!before || before->what != path_kind::folder);
      if (!change.needs_writing() && !is_lost_folder) {
        ++counts_.unchanged;
      } else if (auto written = write(path, change); !written) {
        return written;
      }
    }
    return {};
  }

  result<void> write(const std::string& path, path_change& change) {
    if (auto checked = check_untouched(path, change); !checked) return checked;
    if (change.wanted != folder_content) folder_.set_time(change.staged, written_at_);
    auto placed = change.wanted == folder_content ? folder_.make_folder(path) : folder_.move(change.staged, path);
    if (!placed) return placed;
    const auto state = folder_.inspect(path);
    if (!state) return state.failure();
    change.present = change.wanted;
    change.stamp = state->stamp;
    change.is_ours = true;
    ++counts_.written;
    return {};
  }

  const confined_folder& folder_;
  const file_client& files_;
  const v1::PlanSpec& plan_;
  const v1::TaskResult& outputs_;
  std::string downloads_ = std::string{output_state_folder} + "/downloads";
  std::map<std::string, path_change> changes_;
  std::uint64_t staged_count_ = 0;
  result_archive archive_{folder_};
  // One time for all files, because tools distrust an index that is older than its data.
  std::timespec written_at_{};
  update_counts counts_;
};

}  // namespace

result<update_counts> update_folder(const confined_folder& folder, const file_client& files, const v1::PlanSpec& plan,
                                    const v1::TaskResult& outputs) {
  return folder_update{folder, files, plan, outputs}.run();
}

}  // namespace hive::hivectl
