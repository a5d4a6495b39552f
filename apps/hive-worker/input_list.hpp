#pragma once

#include <cstdint>
#include <filesystem>
#include <map>
#include <set>
#include <string>
#include <string_view>

#include "apps/hive-worker/folder_attribute.hpp"
#include "base/file_io.hpp"
#include "base/ids.hpp"

namespace hive::apps {

/// Lists the inputs that an attempt has put into a `cwd`. The list begins as the file `.hive-inputs-TASK` there. Where
/// possible, it then moves to the folder's attribute `user.hive-inputs-TASK`, so that the task does not find it among
/// its files. Changing another attempt's list, or one that has moved, needs the cwd_lock.
class input_list {
 public:
  struct entry {
    std::string tree;              // or no_tree
    std::int64_t modified_ns = 0;  // when the input was put in place; 0: not yet

    bool operator==(const entry&) const = default;
  };
  struct contents {
    std::uint64_t attempt = 0;             // 0: there is no list
    std::int64_t created_unix_ms = 0;      // of the task, whose id another cluster can have too; 0: not known
    std::string mount;                     // see mount_of()
    std::map<std::string, entry> entries;  // by key_of()
    std::set<std::string> folders;         // key_of() each folder that has an input below it
    std::set<std::string> shared;          // key_of() each input that another attempt has used too

    void add(const std::string& input_path, std::string tree);
    /// Whether `key` is listed, and not as a null input.
    [[nodiscard]] bool has_file(const std::string& key) const;
    /// Whether a listed input is at this path, above it or below it.
    [[nodiscard]] bool overlaps(const std::string& input_path) const;
    [[nodiscard]] bool overlaps(const contents& other) const;
  };
  enum class lock_state : std::uint8_t { acquired, busy, unknown };
  static constexpr std::string_view unknown_mount = "unknown";
  /// The tree of a null input, whose path no other task may fill.
  static constexpr std::string_view no_tree = "null";

  /// Paths are listed by their hash, so that a list cannot name a file that is not an input of its reader.
  static std::string key_of(const std::string& input_path);
  /// Names this boot of this machine and the folder's file system. Workers with the same name see each other's locks.
  static std::string mount_of(const std::filesystem::path& folder);
  /// The tasks that have a list in `folder`.
  static std::set<task_id> tasks_in(const std::filesystem::path& folder);

  /// Opens the task's list, if there is one. This object never switches to a later attempt's list.
  input_list(const std::filesystem::path& folder, task_id task);

  /// Where the list is, for messages.
  [[nodiscard]] std::string describe() const;
  [[nodiscard]] contents read() const;
  /// Tries the list's lock without waiting. It is busy as long as the object that created the list lives.
  lock_state lock();
  /// Creates and locks a new list. Returns false if that fails.
  bool create(const contents& listed);
  /// Adds or replaces one entry. Call before move_to_attribute().
  void append(const std::string& key, const entry& listed);
  /// Leaves the list in its file if an attribute cannot hold it, or if another worker might not see it there.
  void move_to_attribute();
  /// Notes that another attempt uses this input too.
  void mark_shared(const std::string& key);
  /// Returns false if the write fails.
  bool rewrite(const contents& listed);
  /// Empties the file before it removes it, so that an attempt that still has it open sees the change.
  void remove();

 private:
  [[nodiscard]] bool has_moved() const { return !moved_header_.empty(); }
  [[nodiscard]] std::string read_text() const;

  std::filesystem::path path_;
  unique_fd file_;
  bool is_writable_ = true;
  folder_attribute attribute_;
  std::string moved_header_;  // the first line of the list in the attribute, which identifies its attempt
};

}  // namespace hive::apps
