#pragma once

#include <cstdint>
#include <filesystem>
#include <map>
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
    std::string tree;
    std::int64_t modified_ns = 0;  // when the input was put in place; 0: not yet
  };
  struct contents {
    std::uint64_t attempt = 0;             // 0: there is no list
    std::int64_t created_unix_ms = 0;      // of the task, whose id another cluster can have too; 0: not known
    std::string mount;                     // see mount_of()
    std::map<std::string, entry> entries;  // by key_of()
  };
  enum class lock_state : std::uint8_t { acquired, busy, unknown };
  static constexpr std::string_view unknown_mount = "unknown";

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
