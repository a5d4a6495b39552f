#include "apps/hive-worker/path_state.hpp"

#include <fcntl.h>
#include <sys/stat.h>
#include <sys/sysmacros.h>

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

using path_time = std::pair<std::int64_t, std::int64_t>;  // seconds and nanoseconds

struct path_facts {
  mode_t mode = 0;
  std::uint64_t bytes = 0;
  std::pair<dev_t, ino_t> identity;
  path_time modified;
  path_time changed;
  path_time created;  // the same as `modified` if the file system does not know it
};

/// Like stat(2), but a network file system must ask its server. Sets errno on failure.
std::optional<path_facts> read_path_facts(const std::string& path) {
  struct statx fresh {};
  if (::statx(AT_FDCWD, path.c_str(), AT_STATX_FORCE_SYNC, STATX_BASIC_STATS | STATX_BTIME, &fresh) == 0) {
    const auto time_of = [](const statx_timestamp& time) { return path_time{time.tv_sec, time.tv_nsec}; };
    return path_facts{fresh.stx_mode,
                      fresh.stx_size,
                      {makedev(fresh.stx_dev_major, fresh.stx_dev_minor), fresh.stx_ino},
                      time_of(fresh.stx_mtime),
                      time_of(fresh.stx_ctime),
                      time_of((fresh.stx_mask & STATX_BTIME) != 0 ? fresh.stx_btime : fresh.stx_mtime)};
  }
  // Old seccomp profiles answer EPERM. On an old kernel, glibc's stand-in for statx refuses the flag with EINVAL.
  struct stat facts {};
  if ((errno != ENOSYS && errno != EPERM && errno != EINVAL) || ::stat(path.c_str(), &facts) != 0) return std::nullopt;
  const path_time modified{facts.st_mtim.tv_sec, facts.st_mtim.tv_nsec};
  return path_facts{facts.st_mode, static_cast<std::uint64_t>(facts.st_size),     {facts.st_dev, facts.st_ino},
                    modified,      {facts.st_ctim.tv_sec, facts.st_ctim.tv_nsec}, modified};
}

std::string nanoseconds_of(const path_time& time) {
  constexpr std::uint64_t per_second = 1'000'000'000;  // unsigned, because a time after 2262 overflows
  return std::to_string(static_cast<std::int64_t>((static_cast<std::uint64_t>(time.first) * per_second) +
                                                  static_cast<std::uint64_t>(time.second)));
}

using timed_digests = std::vector<std::pair<path_time, std::string>>;

/// Adds the digests to `sum`, oldest first, and appends the sum before each one to `earlier`.
std::string sum_by_age(std::string sum, timed_digests& digests, std::vector<std::string>& earlier) {
  std::sort(digests.begin(), digests.end());
  for (const auto& [time, digest] : digests) {
    earlier.push_back(sum);
    mix_digest(sum, digest);
  }
  return sum;
}

class path_walk {
 public:
  path_walk(std::string root, const path_request& request, std::stop_token stop)
      : root_(std::move(root)), request_(request), stop_(std::move(stop)) {}

  result<input_state> read() {
    // NFS keeps the file that a name stood for, until it sees that the name's folder has changed.
    static_cast<void>(read_path_facts(std::filesystem::path{root_}.parent_path().string()));
    std::error_code failure;
    // A link may be pointed at another file with the same size and time.
    const std::string real = std::filesystem::canonical(root_, failure).string();
    if (failure) return unreadable({}, failure.value());
    while (!open_.empty() && !is_opaque_ && !stop_.stop_requested()) {
      const std::string name = std::move(open_.back());
      open_.pop_back();
      if (auto added = add(name); !added) return added.failure();
    }
    if (request_.with_files && (folders_.empty() || is_opaque_)) {
      return error{errc::invalid_argument,
                   folders_.empty()
                       ? "foreach needs a folder; for a single file, write a list that contains it"
                       : "foreach cannot list a folder with a pipe, a socket, a device or over a million paths",
                   {}};
    }
    if (is_opaque_ || stop_.stop_requested()) return input_state{};
    return finish(real);
  }

 private:
  static constexpr std::size_t paths_max = 1'000'000;

  static error unreadable(const std::string& name, int number) {
    const bool is_lasting = number == ENOENT || number == ENOTDIR || number == EACCES || number == ELOOP;
    return {is_lasting ? errc::not_found : errc::unavailable,
            (name.empty() ? "" : name.substr(1) + ": ") + std::generic_category().message(number),
            {}};
  }

  /// A listed path must be readable, or an item would be missing without notice.
  [[nodiscard]] bool is_listed(const std::string& name) const {
    return request_.with_files && name.find("/.") == std::string::npos && name != "/lost+found";
  }

  input_state finish(const std::string& real) {
    if (request_.with_content) state_.content = content_.finish();
    state_.names = names_.finish();
    state_.metadata = sum_by_age(sha256_bytes(real), entries_, state_.before_additions);
    state_.guarded = state_.metadata + change_times_.finish();
    state_.versions[root_] = state_.guarded + state_.names + inodes_.finish();
    // A file that was moved in is new only by its change time, which chmod also renews for an old file.
    const std::string nothing(state_.metadata.size(), '\0');
    state_.data = sum_by_age(nothing, data_by_change_, state_.data_before_additions);
    sum_by_age(nothing, data_by_creation_, state_.data_before_additions);
    std::sort(state_.files.begin(), state_.files.end());
    return std::move(state_);
  }

  result<void> add(const std::string& name) {
    const std::string path = root_ + name;
    std::error_code no_link;
    const std::string target = std::filesystem::read_symlink(path, no_link).string();
    const std::string place = name + '\0' + target + '\0';
    names_.add(name + '\0');
    content_.add('\0' + name + '\0');
    const auto facts = read_path_facts(path);
    if (!facts && !no_link && errno == ENOENT && is_listed(name)) {
      state_.broken_links.push_back(name.substr(1));
      return {};
    }
    if (!facts) return no_link || is_listed(name) ? unreadable(name, errno) : result<void>{};
    if (S_ISDIR(facts->mode)) {
      if (!target.empty()) entries_.emplace_back(path_time{}, sha256_bytes(place));
      if (folders_.insert(facts->identity).second) return add_folder(name);
      content_.add(target);
      return {};
    }
    is_opaque_ = !S_ISREG(facts->mode);
    return is_opaque_ ? result<void>{} : add_file(name, place, *facts);
  }

  result<void> add_file(const std::string& name, const std::string& place, const path_facts& facts) {
    const std::string size = std::to_string(facts.bytes) + ' ';
    entries_.emplace_back(facts.changed, sha256_bytes(place + size + std::to_string(facts.modified.first) + ' ' +
                                                      std::to_string(facts.modified.second)));
    change_times_.add(nanoseconds_of(facts.changed) + ' ');
    // With the mode, because a chmod right after a copy may not advance the change time.
    inodes_.add(std::to_string(facts.identity.second) + ' ' + std::to_string(facts.mode) + ' ');
    if ((facts.mode & S_IXUSR) != 0) state_.executables = sha256_bytes(state_.executables + name);
    // The workers of the SDKs compute the same digests.
    const std::string data = sha256_bytes(name + '\0' + size + nanoseconds_of(facts.modified));
    data_by_change_.emplace_back(facts.changed, data);
    data_by_creation_.emplace_back(facts.created, data);
    if (!name.empty() && facts.changed > newest_change_) {
      newest_change_ = facts.changed;
      state_.newest_file = name.substr(1);
    }
    if (is_listed(name)) state_.files.push_back(name);
    request_.with_content |= name.empty() && request_.small_bytes_max && facts.bytes <= *request_.small_bytes_max;
    return request_.with_content ? add_content(name) : result<void>{};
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
    const bool is_closed = !name.empty() && !is_listed(name) && failure == std::errc::permission_denied;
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
  path_request request_;
  const std::stop_token stop_;
  std::vector<std::string> open_{""};          // what follows the root in the paths that are still to be read
  std::set<std::pair<dev_t, ino_t>> folders_;  // links may form a loop
  std::size_t paths_ = 0;
  bool is_opaque_ = false;
  input_state state_;
  path_time newest_change_;
  timed_digests entries_;  // for each file, and each link to a folder
  timed_digests data_by_change_;
  timed_digests data_by_creation_;
  running_hash change_times_;  // only of files: a folder's own changes whenever a step writes a temporary file there
  running_hash inodes_;
  running_hash names_;
  running_hash content_;
};

}  // namespace

result<input_state> read_path_state(const std::string& path, const path_request& request, const std::stop_token& stop) {
  return path_walk{path, request, stop}.read();
}

}  // namespace hive::apps
