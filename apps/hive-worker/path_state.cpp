#include "apps/hive-worker/path_state.hpp"

#include <sys/stat.h>

#include <algorithm>
#include <cerrno>
#include <filesystem>
#include <fstream>
#include <set>
#include <system_error>
#include <utility>
#include <vector>

namespace hive::apps {
namespace {

class path_walk {
 public:
  path_walk(std::string root, bool with_content, std::stop_token stop)
      : root_(std::move(root)), with_content_(with_content), stop_(std::move(stop)) {}

  result<input_state> read() {
    std::error_code failure;
    // A link may be pointed at another file with the same size and time.
    const std::string real = std::filesystem::canonical(root_, failure).string();
    if (failure) return unreadable({}, failure.value());
    while (!open_.empty() && !is_opaque_ && !stop_.stop_requested()) {
      const std::string name = std::move(open_.back());
      open_.pop_back();
      if (auto added = add(name); !added) return added.failure();
    }
    if (is_opaque_ || stop_.stop_requested()) return input_state{};
    input_state state{sha256_bytes(real), with_content_ ? content_.finish() : ""};
    state.names = names_.finish();
    std::sort(entries_.begin(), entries_.end());
    // An exclusive or, so that the order does not count.
    for (const auto& [time, hash] : entries_) {
      state.before_additions.push_back(state.metadata);
      for (std::size_t i = 0; i < hash.size(); ++i) state.metadata[i] = static_cast<char>(state.metadata[i] ^ hash[i]);
    }
    return state;
  }

 private:
  using change_time = std::pair<time_t, long>;
  static constexpr std::size_t paths_max = 1'000'000;

  static error unreadable(const std::string& name, int number) {
    const bool is_lasting = number == ENOENT || number == ENOTDIR || number == EACCES || number == ELOOP;
    return {is_lasting ? errc::not_found : errc::unavailable,
            (name.empty() ? "" : name.substr(1) + ": ") + std::generic_category().message(number),
            {}};
  }

  result<void> add(const std::string& name) {
    const std::string path = root_ + name;
    std::error_code no_link;
    const std::string target = std::filesystem::read_symlink(path, no_link).string();
    const std::string place = name + '\0' + target + '\0';
    names_.add(name + '\0');
    content_.add('\0' + name + '\0');
    struct stat facts {};
    if (::stat(path.c_str(), &facts) != 0) return no_link ? unreadable(name, errno) : result<void>{};
    const change_time time{facts.st_ctim.tv_sec, facts.st_ctim.tv_nsec};
    if (S_ISDIR(facts.st_mode)) {
      if (!target.empty()) entries_.emplace_back(change_time{}, sha256_bytes(place));
      if (folders_.emplace(facts.st_dev, facts.st_ino).second) return add_folder(name);
      content_.add(target);
      return {};
    }
    is_opaque_ = !S_ISREG(facts.st_mode);
    entries_.emplace_back(
        time, sha256_bytes(place + std::to_string(facts.st_size) + ' ' + std::to_string(facts.st_mtim.tv_sec) + ' ' +
                           std::to_string(facts.st_mtim.tv_nsec)));
    return with_content_ && !is_opaque_ ? add_content(name) : result<void>{};
  }

  result<void> add_folder(const std::string& name) {
    const auto known = static_cast<std::ptrdiff_t>(open_.size());
    std::error_code failure;
    for (std::filesystem::directory_iterator at{root_ + name, failure}, end; !failure && at != end && !is_opaque_;
         at.increment(failure)) {
      open_.push_back(name + '/' + at->path().filename().string());
      is_opaque_ = ++paths_ > paths_max;
    }
    std::sort(open_.begin() + known, open_.end());
    // Steps cannot list a folder such as lost+found either.
    const bool is_closed = !name.empty() && failure == std::errc::permission_denied;
    return failure && !is_closed ? unreadable(name, failure.value()) : result<void>{};
  }

  result<void> add_content(const std::string& name) {
    std::ifstream file{root_ + name, std::ios::binary};
    std::string buffer(256UL << 10U, '\0');
    running_hash hash;
    while (file && !stop_.stop_requested()) {
      file.read(buffer.data(), static_cast<std::streamsize>(buffer.size()));
      hash.add({buffer.data(), static_cast<std::size_t>(file.gcount())});
    }
    if (!file && !file.eof()) return unreadable(name, errno);
    content_.add(hash.finish());
    return {};
  }

  const std::string root_;
  const bool with_content_;
  const std::stop_token stop_;
  std::vector<std::string> open_{""};          // what follows the root in the paths that are still to be read
  std::set<std::pair<dev_t, ino_t>> folders_;  // links may form a loop
  std::size_t paths_ = 0;
  bool is_opaque_ = false;
  std::vector<std::pair<change_time, std::string>> entries_;  // a hash for each file, and each link to a folder
  running_hash names_;
  running_hash content_;
};

}  // namespace

result<input_state> read_path_state(const std::string& path, bool with_content, const std::stop_token& stop) {
  return path_walk{path, with_content, stop}.read();
}

}  // namespace hive::apps
