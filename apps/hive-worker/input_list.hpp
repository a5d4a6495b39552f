#pragma once

#include <cstdint>
#include <filesystem>
#include <map>
#include <set>
#include <string>
#include <string_view>
#include <vector>

#include "base/file_io.hpp"
#include "base/ids.hpp"

namespace hive::apps {

/// The hidden file `.hive-inputs-TASK` in a `cwd`, which lists the inputs that an attempt has put there.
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
  static std::vector<task_id> tasks_in(const std::filesystem::path& folder);

  /// Opens the task's list, if there is one. This object keeps using that file, even if it is removed or replaced.
  input_list(const std::filesystem::path& folder, task_id task);

  [[nodiscard]] const std::filesystem::path& path() const { return path_; }
  [[nodiscard]] contents read() const;
  /// Takes the file's lock without waiting, and holds it as long as this object lives.
  lock_state lock();
  /// Creates and locks a new list. Returns false if that fails.
  bool create(const contents& listed);
  /// Adds or replaces one entry.
  void append(const std::string& key, const entry& listed);
  /// Notes that another attempt uses this input too.
  void mark_shared(const std::string& key);
  /// Returns false if the write fails.
  bool rewrite(const contents& listed);
  /// Empties the file before it removes it, so that an attempt that still has it open sees the change.
  void remove();

 private:
  std::filesystem::path path_;
  unique_fd file_;
  bool is_writable_ = true;
};

}  // namespace hive::apps
