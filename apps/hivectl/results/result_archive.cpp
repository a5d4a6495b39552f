#include "apps/hivectl/results/result_archive.hpp"

#include <fcntl.h>
#include <sys/stat.h>
#include <unistd.h>

#include <iostream>
#include <map>
#include <system_error>

#include "apps/hivectl/output/advice.hpp"
#include "apps/hivectl/output/output.hpp"
#include "apps/hivectl/output/terminal_text.hpp"
#include "apps/hivectl/results/output_record.hpp"
#include "base/text.hpp"
#include "base/utf8.hpp"

namespace hive::hivectl {
namespace {

namespace fs = std::filesystem;

std::string inner_archives() { return std::string{output_state_folder} + "/earlier"; }

/// The first free number below `top`, as a path, so that no archived result replaces another.
result<std::string> free_archive_path(const confined_folder& folder, const std::string& top) {
  for (std::uint64_t number = 1;; ++number) {
    std::string path = top + "/" + std::to_string(number);
    const auto state = folder.inspect(path);
    if (!state) return state.failure();
    if (state->what == path_state::kind::absent) return path;
  }
}

/// The paths of the archives within the output folder, by number.
std::map<std::uint64_t, std::string> list_inner_archives(const confined_folder& folder) {
  std::map<std::uint64_t, std::string> paths;
  std::error_code failure;
  for (fs::directory_iterator at{folder.root() / inner_archives(), failure}, end; !failure && at != end;
       at.increment(failure)) {
    const std::string name = at->path().filename().string();
    if (const auto number = parse_number<std::uint64_t>(name)) paths[*number] = inner_archives() + "/" + name;
  }
  return paths;
}

/// Gives the folder at `path` the group and permissions of `model`, as far as the file system allows it.
void copy_folder_access(const fs::path& model, const confined_folder& folder, const std::string& path) {
  const auto opened = folder.open_file(path, O_RDONLY | O_DIRECTORY);
  struct stat facts {};
  if (!opened || ::stat(model.c_str(), &facts) != 0) return;
  const bool has_group = ::fchown(opened->get(), static_cast<uid_t>(-1), facts.st_gid) == 0;
  ::fchmod(opened->get(), has_group ? facts.st_mode & ALLPERMS : S_IRWXU);
}

}  // namespace

result<void> result_archive::add(const std::string& path) {
  const auto state = folder_.inspect(path);
  if (!state) return state.failure();
  if (state->what == path_state::kind::absent || state->what == path_state::kind::folder) return {};
  if (path_.empty()) {
    const auto chosen = free_archive_path(folder_, inner_archives());
    if (!chosen) return chosen.failure();
    path_ = *chosen;
  }
  if (auto moved = folder_.move(path, path_ + "/" + path); !moved) return moved;
  ++count_;
  bytes_ += state->bytes;
  return {};
}

result<fs::path> result_archive::move_out(const std::string& path) const {
  std::error_code failure;
  const fs::path real = fs::canonical(folder_.root(), failure);
  if (failure || !real.has_filename()) return error{errc::invalid_argument, "cannot find its parent folder", "path"};
  const auto parent = confined_folder::open(real.parent_path());
  if (!parent) return parent.failure();
  const std::string name = real.filename().string();
  const std::string top = ".hive-earlier-" + name;
  const auto target = free_archive_path(*parent, top);
  if (!target) return target.failure();
  const bool is_top_new = !fs::exists(parent->root() / top, failure);
  if (const auto made = parent->make_folder(top); !made) return made.failure();
  // Private results must stay private, and the users who share the output folder must be able to add archives.
  copy_folder_access(real, folder_, path);
  if (is_top_new) copy_folder_access(real, *parent, top);
  // This fails at a mount point. A copy could be lost there, as the parent may vanish with its container.
  const auto moved = parent->move(name + "/" + path, *target);
  static_cast<void>(moved ? folder_.remove(inner_archives()) : parent->remove(top));  // only if it is empty
  if (!moved) return moved.failure();
  const fs::path place = parent->root() / *target;
  return folder_.root().is_absolute() ? place : place.lexically_proximate(fs::current_path(failure));
}

void result_archive::finish() const {
  for (const auto& [number, path] : list_inner_archives(folder_)) {
    const std::string inside = (folder_.root() / path).string();
    const std::string what =
        path == path_ ? plural(count_, "earlier result") + " (" + byte_count(bytes_) + ") that this run did not produce"
                      : inside;
    const auto place = move_out(path);
    const std::string text = as_utf8("moved " + what + " to " + (place ? place->string() : inside));
    if (place) {
      advise_of_plan("note: ", text);
    } else if (path == path_) {
      std::cerr << "warning: " << one_line(text)
                << ", which is inside the output folder: " << one_line(place.failure().message) << "\n";
    }
  }
}

}  // namespace hive::hivectl
