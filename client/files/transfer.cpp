#include "client/files/transfer.hpp"

#include <fcntl.h>

#include <algorithm>
#include <cerrno>
#include <condition_variable>
#include <system_error>

#include "base/utf8.hpp"

namespace hive {
namespace {

constexpr milliseconds transfer_pause_min{50};
constexpr milliseconds transfer_pause_max{2'000};

}  // namespace

error local_failure(const char* action, const std::filesystem::path& path, int code) {
  const errc kind = code == ENOENT || code == ENOTDIR  ? errc::not_found
                    : code == ENOSPC || code == EDQUOT ? errc::resource_exhausted
                                                       : errc::invalid_argument;
  return {kind,
          std::string{"cannot "} + action + " " + as_utf8(path.string()) + ": " + std::generic_category().message(code),
          "path"};
}

result<std::string> read_part(const std::filesystem::path& path, std::uint64_t offset, std::size_t bytes) {
  const unique_fd file{::open(path.c_str(), O_RDONLY | O_CLOEXEC | O_NONBLOCK)};
  if (!file.is_open()) return local_failure("open", path, errno);
  std::string data(bytes, '\0');
  if (!pread_all(file.get(), data, offset)) return local_failure("read", path, errno);
  return data;
}

result<void> write_part(const std::filesystem::path& path, std::uint64_t offset, std::string_view bytes) {
  const unique_fd file{::open(path.c_str(), O_WRONLY | O_CREAT | O_CLOEXEC | O_NOFOLLOW, 0666)};
  if (!file.is_open()) return local_failure("create", path, errno);
  if (!pwrite_all(file.get(), bytes, offset)) return local_failure("write", path, errno);
  return {};
}

milliseconds transfer::request_patience() const {
  const config::client_config& settings = connection_.get().settings();
  return milliseconds{std::max(settings.request_timeout_ms, settings.total_timeout_ms / 2)};
}

bool transfer::may_pass(const error& failure) const {
  if (failure.field == "path") return false;
  switch (failure.code) {
    case errc::unavailable:
    case errc::deadline_exceeded:
    case errc::not_leader:
      return true;
    case errc::resource_exhausted:
      return failure.field.empty() || options_.waits_forever;
    case errc::failed_precondition:  // the hold of a piece has ended, so it has to be announced again
      return failure.field == "hash" || failure.field == "entries";
    default:
      return false;
  }
}

result<void> transfer::keep_trying(const std::function<result<void>()>& step) {
  steady_time deadline = connection_.get().total_deadline();
  for (milliseconds pause = transfer_pause_min;; pause = std::min(2 * pause, transfer_pause_max)) {
    const std::uint64_t done_before = most_done_;
    auto done = step();
    if (done || is_stopped() || !may_pass(done.failure())) return done;
    if (most_done_ > done_before) {
      deadline = connection_.get().total_deadline();
      pause = transfer_pause_min;
    }
    if (!options_.waits_forever && std::chrono::steady_clock::now() + pause > deadline) return done;
    if (options_.on_wait) options_.on_wait(done.failure());
    std::mutex mutex;
    std::unique_lock lock(mutex);
    std::condition_variable_any{}.wait_for(lock, options_.stop, pause, [] { return false; });
  }
}

void transfer::note_progress(std::uint64_t done, std::uint64_t total) {
  most_done_ = std::max(most_done_, done);
  if (options_.on_progress) options_.on_progress(most_done_, total);
}

}  // namespace hive
