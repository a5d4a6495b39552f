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
#include <vector>

#include "base/file_tree.hpp"

namespace hive::apps {
namespace {

constexpr std::string_view input_list_prefix = ".hive-inputs-";
constexpr std::string_view input_attribute_prefix = "user.hive-inputs-";
/// In an attribute, this replaces the space before a shared entry. There may be no room for another line.
constexpr char shared_sign = '+';
/// These stand in place of the tree in the lines for contents::folders and contents::shared.
constexpr std::string_view folder_word = "folder";
constexpr std::string_view shared_word = "shared";
/// Each input takes up to 400 bytes, and 74 for each folder above it, so this is more than a task can have.
constexpr off_t input_list_bytes_max = 16 << 20;
constexpr int input_list_flags = O_APPEND | O_CLOEXEC | O_NOFOLLOW | O_NONBLOCK;

std::string line_of(const std::string& key, const input_list::entry& listed) {
  return key + " " + listed.tree + " " + std::to_string(listed.modified_ns) + "\n";
}

std::string text_of_list(const input_list::contents& listed, bool has_signs) {
  std::string text =
      std::to_string(listed.attempt) + " " + std::to_string(listed.created_unix_ms) + " " + listed.mount + "\n";
  for (const auto& [key, one] : listed.entries) {
    if (has_signs) text += listed.shared.contains(key) ? shared_sign : ' ';
    text += line_of(key, one);
  }
  for (const std::string& key : listed.folders) text += line_of(key, {std::string{folder_word}, 0});
  return text;
}

std::string header_of_list(const std::string& text) { return text.substr(0, text.find('\n')); }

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

std::set<task_id> input_list::tasks_in(const std::filesystem::path& folder) {
  std::set<task_id> tasks;
  const auto note = [&tasks](const std::string& name, std::string_view prefix) {
    if (!name.starts_with(prefix)) return;
    if (const auto task = parse_task_id(name.substr(prefix.size()))) tasks.insert(*task);
  };
  std::error_code failure;
  for (std::filesystem::directory_iterator at{folder, failure}, end; !failure && at != end; at.increment(failure))
    note(at->path().filename().string(), input_list_prefix);
  for (const std::string& name : folder_attribute::names_in(folder)) note(name, input_attribute_prefix);
  return tasks;
}

input_list::input_list(const std::filesystem::path& folder, task_id task)
    : path_(folder / (std::string{input_list_prefix} + to_string(task))),
      file_(::open(path_.c_str(), O_RDWR | input_list_flags)),
      is_writable_(file_.is_open()),
      attribute_(folder, std::string{input_attribute_prefix} + to_string(task)) {
  if (!is_writable_) file_ = unique_fd{::open(path_.c_str(), O_RDONLY | input_list_flags)};  // another user's
  if (!file_.is_open()) moved_header_ = header_of_list(attribute_.read());
}

std::string input_list::describe() const {
  if (!has_moved()) return path_.string();
  return "the extended attribute " + attribute_.name() + " of " + path_.parent_path().string();
}

std::string input_list::read_text() const {
  if (has_moved()) {
    const std::string text = attribute_.read();
    return header_of_list(text) == moved_header_ ? text : std::string{};
  }
  struct stat facts {};
  if (!file_.is_open() || ::fstat(file_.get(), &facts) != 0 || facts.st_size > input_list_bytes_max) return {};
  std::string text(static_cast<std::size_t>(facts.st_size), '\0');
  if (!pread_all(file_.get(), text, 0)) return {};
  return text;
}

/// The first line describes the attempt, and each of the others a path. A later entry replaces an earlier one.
input_list::contents input_list::read() const {
  contents listed;
  std::istringstream words{read_text()};
  words >> listed.attempt >> listed.created_unix_ms >> listed.mount;
  entry one;
  for (std::string key; words >> key >> one.tree >> one.modified_ns;) {
    if (key.starts_with(shared_sign)) listed.shared.insert(key.erase(0, 1));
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
  if (has_moved()) return attribute_.is_held(moved_header_) ? lock_state::busy : lock_state::acquired;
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

void input_list::move_to_attribute() {
  const contents listed = read();
  // A worker of release 1.2.0 reads only files, and would remove an input that it shares with this attempt.
  if (listed.attempt == 0 || !listed.shared.empty() || !folder_attribute::is_local(path_.parent_path())) return;
  const std::string text = text_of_list(listed, /*has_signs=*/true);
  if (!attribute_.hold(header_of_list(text)) || !attribute_.write(text)) return;
  moved_header_ = header_of_list(text);
  ::unlink(path_.c_str());
  file_.reset();
  is_writable_ = false;
}

void input_list::mark_shared(const std::string& key) {
  if (!has_moved()) return append(key, {std::string{shared_word}, 0});
  contents listed = read();
  listed.shared.insert(key);
  rewrite(listed);
}

bool input_list::rewrite(const contents& listed) {
  const std::string text = text_of_list(listed, has_moved());
  if (has_moved()) return attribute_.write(text);
  if (::ftruncate(file_.get(), 0) != 0 || !write_all(file_.get(), text)) return false;
  ::fsync(file_.get());
  return true;
}

void input_list::remove() {
  if (!file_.is_open() && !has_moved()) return;
  // A crash during the move leaves the list in both places.
  attribute_.remove();
  moved_header_.clear();
  [[maybe_unused]] const bool is_emptied = file_.is_open() && ::ftruncate(file_.get(), 0) == 0;
  ::unlink(path_.c_str());
  file_.reset();
  is_writable_ = false;
}

}  // namespace hive::apps
