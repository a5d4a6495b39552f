#include "apps/hive-worker/input_list.hpp"

#include <fcntl.h>
#include <sys/file.h>
#include <sys/stat.h>
#include <unistd.h>

#include <algorithm>
#include <cerrno>
#include <fstream>
#include <sstream>
#include <string_view>
#include <system_error>
#include <utility>

#include "base/file_tree.hpp"

namespace hive::apps {
namespace {

constexpr std::string_view input_list_prefix = ".hive-inputs-";
/// These stand in place of the tree in the lines for contents::folders and contents::shared.
constexpr std::string_view folder_word = "folder";
constexpr std::string_view shared_word = "shared";
/// Each input takes up to 400 bytes, and 74 for each folder above it, so this is more than a task can have.
constexpr off_t input_list_bytes_max = 16 << 20;
constexpr int input_list_flags = O_APPEND | O_CLOEXEC | O_NOFOLLOW | O_NONBLOCK;

std::string line_of(const std::string& key, const input_list::entry& listed) {
  return key + " " + listed.tree + " " + std::to_string(listed.modified_ns) + "\n";
}

std::vector<std::string> keys_of_folders_above(const std::string& path) {
  std::vector<std::string> keys;
  for (std::size_t end = path.find('/'); end != std::string::npos; end = path.find('/', end + 1))
    keys.push_back(input_list::key_of(path.substr(0, end)));
  return keys;
}

}  // namespace

void input_list::contents::add(const std::string& input_path, std::string tree) {
  entries[key_of(input_path)].tree = std::move(tree);
  for (std::string& key : keys_of_folders_above(input_path)) folders.insert(std::move(key));
}

bool input_list::contents::has_file(const std::string& key) const {
  const auto found = entries.find(key);
  return found != entries.end() && found->second.tree != no_tree;
}

bool input_list::contents::overlaps(const std::string& input_path) const {
  const auto is_input = [this](const std::string& key) { return entries.contains(key); };
  const std::string key = key_of(input_path);
  return is_input(key) || folders.contains(key) || std::ranges::any_of(keys_of_folders_above(input_path), is_input);
}

bool input_list::contents::overlaps(const contents& other) const {
  const auto is_used = [&](const auto& one) {
    return other.entries.contains(one.first) || other.folders.contains(one.first);
  };
  return std::ranges::any_of(entries, is_used) ||
         std::ranges::any_of(folders, [&](const std::string& key) { return other.entries.contains(key); });
}

std::string input_list::key_of(const std::string& input_path) { return sha256_hex(input_path); }

std::string input_list::mount_of(const std::filesystem::path& folder) {
  std::string boot_id;
  std::ifstream{"/proc/sys/kernel/random/boot_id"} >> boot_id;
  struct stat facts {};
  if (boot_id.empty() || ::stat(folder.c_str(), &facts) != 0) return std::string{unknown_mount};
  return boot_id + "/" + std::to_string(facts.st_dev);
}

std::vector<task_id> input_list::tasks_in(const std::filesystem::path& folder) {
  std::vector<task_id> tasks;
  std::error_code failure;
  for (std::filesystem::directory_iterator at{folder, failure}, end; !failure && at != end; at.increment(failure)) {
    const std::string name = at->path().filename().string();
    if (!name.starts_with(input_list_prefix)) continue;
    if (const auto task = parse_task_id(name.substr(input_list_prefix.size()))) tasks.push_back(*task);
  }
  return tasks;
}

input_list::input_list(const std::filesystem::path& folder, task_id task)
    : path_(folder / (std::string{input_list_prefix} + to_string(task))),
      file_(::open(path_.c_str(), O_RDWR | input_list_flags)),
      is_writable_(file_.is_open()) {
  if (!is_writable_) file_ = unique_fd{::open(path_.c_str(), O_RDONLY | input_list_flags)};  // another user's
}

/// The first line describes the attempt, and each of the others a path. A later entry replaces an earlier one.
input_list::contents input_list::read() const {
  contents listed;
  struct stat facts {};
  if (!file_.is_open() || ::fstat(file_.get(), &facts) != 0 || facts.st_size > input_list_bytes_max) return listed;
  std::string text(static_cast<std::size_t>(facts.st_size), '\0');
  if (!pread_all(file_.get(), text, 0)) return listed;
  std::istringstream words{text};
  words >> listed.attempt >> listed.created_unix_ms >> listed.mount;
  entry one;
  for (std::string key; words >> key >> one.tree >> one.modified_ns;) {
    if (one.tree == folder_word) {
      listed.folders.insert(key);
    } else if (one.tree == shared_word) {
      listed.shared.insert(key);
    } else {
      listed.entries[key] = one;
    }
  }
  return listed;
}

input_list::lock_state input_list::lock() {
  if (::flock(file_.get(), LOCK_EX | LOCK_NB) == 0) return is_writable_ ? lock_state::acquired : lock_state::unknown;
  return errno == EWOULDBLOCK ? lock_state::busy : lock_state::unknown;
}

bool input_list::create(const contents& listed) {
  file_ = unique_fd{::open(path_.c_str(), O_RDWR | O_CREAT | O_EXCL | input_list_flags, 0666)};
  is_writable_ = file_.is_open();
  if (!is_writable_) return false;
  lock();
  if (rewrite(listed)) return true;
  remove();
  return false;
}

void input_list::append(const std::string& key, const entry& listed) {
  if (is_writable_) static_cast<void>(write_all(file_.get(), line_of(key, listed)));
}

void input_list::mark_shared(const std::string& key) { append(key, {std::string{shared_word}, 0}); }

bool input_list::rewrite(const contents& listed) {
  std::string text =
      std::to_string(listed.attempt) + " " + std::to_string(listed.created_unix_ms) + " " + listed.mount + "\n";
  for (const auto& [key, one] : listed.entries) text += line_of(key, one);
  for (const std::string& key : listed.folders) text += line_of(key, {std::string{folder_word}, 0});
  if (::ftruncate(file_.get(), 0) != 0 || !write_all(file_.get(), text)) return false;
  ::fsync(file_.get());
  return true;
}

void input_list::remove() {
  if (!file_.is_open()) return;
  [[maybe_unused]] const int ignored = ::ftruncate(file_.get(), 0);
  ::unlink(path_.c_str());
  file_.reset();
  is_writable_ = false;
}

}  // namespace hive::apps
