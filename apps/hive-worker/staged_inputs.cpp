#include "apps/hive-worker/staged_inputs.hpp"

#include <sys/stat.h>

#include <cstdint>
#include <system_error>
#include <utility>

#include "apps/executor/run_folder.hpp"
#include "client/files.hpp"

namespace hive::apps {
namespace {

bool is_path_taken(const std::filesystem::path& path) {
  std::error_code ignored;
  return std::filesystem::exists(std::filesystem::symlink_status(path, ignored));
}

/// -1 if there is no such file.
std::int64_t modified_ns_of(const std::filesystem::path& path) {
  struct stat facts {};
  if (::lstat(path.c_str(), &facts) != 0) return -1;
  constexpr std::int64_t ns_per_second = 1'000'000'000;
  return (facts.st_mtim.tv_sec * ns_per_second) + facts.st_mtim.tv_nsec;
}

bool has_content(const std::filesystem::path& path, const std::string& tree) {
  std::error_code ignored;
  if (std::filesystem::is_symlink(path, ignored)) return false;
  const auto found = file_client::reference_of(path);
  return found && found->tree() == tree;
}

}  // namespace

staged_inputs::staged_inputs(task_context& task, client& node, std::filesystem::path folder)
    : task_(task), node_(node), folder_(std::move(folder)), list_(folder_, task.id()) {}

staged_inputs::~staged_inputs() {
  // A worker that was cut off can still be here when the next attempt has begun.
  if (input_list{folder_, task_.id()}.read().attempt > task_.attempt().value) return;
  const input_list::contents listed = list_.read();
  // A list that could not be written, as on a full disk, is no reason to leave inputs behind.
  for (const std::string& path : staged_) {
    if (!has_list_ || listed.entries.contains(input_list::key_of(path)))
      executor::remove_folder((folder_ / path).string());
  }
  if (has_list_ && listed.attempt != 0) list_.remove();
}

void staged_inputs::add(const v1::FileInput& input) {
  staged_.push_back(input.path());
  if (has_list_)
    list_.append(input_list::key_of(input.path()), {input.file().tree(), modified_ns_of(folder_ / input.path())});
}

std::optional<task_id> staged_inputs::find_owner(const std::string& path, bool must_be_unchanged) const {
  std::optional<task_id> owner;
  for (const task_id other : input_list::tasks_in(folder_)) {
    if (other == task_.id()) continue;
    const input_list::contents listed = input_list{folder_, other}.read();
    const auto found = listed.entries.find(input_list::key_of(path));
    if (found == listed.entries.end()) continue;
    if (found->second.modified_ns == modified_ns_of(folder_ / path)) return other;
    if (!must_be_unchanged) owner = other;
  }
  return owner;
}

void staged_inputs::clear_own_leftover(const std::string& path, const std::string& tree) {
  const std::filesystem::path leftover = folder_ / path;
  if (find_owner(path, /*must_be_unchanged=*/true)) return;
  if (has_content(leftover, tree)) return executor::remove_folder(leftover.string());
  std::string kept = path + ".hive-saved";
  for (int number = 2; is_path_taken(folder_ / kept); ++number) kept = path + ".hive-saved-" + std::to_string(number);
  std::error_code failure;
  std::filesystem::rename(leftover, folder_ / kept, failure);
  if (failure) return;
  task_.log(v1::TaskLogChunk::STREAM_STDERR,
            "[hive: input '" + path + "' of an earlier attempt had changed, and was saved as '" + kept + "']\n");
}

/// The node alone cannot say that an attempt is over, because a worker that is cut off can still run it. The lock alone
/// can say so only for this machine, because some shared file systems do not share locks.
std::optional<task_failure> staged_inputs::clear_other_leftover(const std::string& path) {
  const std::filesystem::path leftover = folder_ / path;
  const auto conflict = [&](const std::string& advice, bool is_retryable = false) {
    return task_failure{"input '" + path + "': already_exists: " + leftover.string() + " already exists: " + advice,
                        is_retryable,
                        {},
                        {}};
  };
  const auto owner = find_owner(path, /*must_be_unchanged=*/false);
  if (!owner) return conflict("remove it, or give the input another path");

  input_list list{folder_, *owner};
  const std::string origin = "it is an input of " + to_string(*owner);
  const std::string in_use = origin + ", which is still running; wait for that task, or give the input another path";
  const std::string by_hand = "; if that task no longer runs, remove the input and " + list.path().string();
  const input_list::lock_state lock = list.lock();
  if (lock == input_list::lock_state::busy) return conflict(in_use);
  if (lock == input_list::lock_state::unknown) return conflict(origin + ", whose list cannot be locked" + by_hand);
  input_list::contents listed = list.read();
  const auto entry = listed.entries.find(input_list::key_of(path));
  if (entry == listed.entries.end()) return is_path_taken(leftover) ? std::optional{conflict(in_use)} : std::nullopt;

  const auto other = node_.get_task(*owner);
  const bool is_known = other && other->status().created_unix_ms() == listed.created_unix_ms;
  const v1::TaskState state = is_known ? other->status().state() : v1::TASK_STATE_UNSPECIFIED;
  // If its worker has just crashed, the node will soon notice.
  if (state == v1::TASK_STATE_LEASED || state == v1::TASK_STATE_RUNNING) return conflict(in_use, true);
  const bool is_local = listed.mount != input_list::unknown_mount && listed.mount == input_list::mount_of(folder_);
  if (!is_known && !is_local) {
    if (!other && other.failure().code != errc::not_found)
      return conflict(origin + ", whose state cannot be read (" + other.failure().message + ")" + by_hand, true);
    return conflict(origin + ", which was purged or belongs to another cluster" + by_hand);
  }
  // The time tells the input from a copy that the user has put in its place. It is read last, because hashing is slow.
  if (!has_content(leftover, entry->second.tree) || modified_ns_of(leftover) != entry->second.modified_ns) {
    return conflict(to_string(*owner) +
                    " left an input there when its worker crashed, but the file has changed since and may be yours; "
                    "move or remove it, and remove " +
                    list.path().string());
  }

  executor::remove_folder(leftover.string());
  if (is_path_taken(leftover)) return conflict(origin + ", and this worker cannot remove it" + by_hand);
  listed.entries.erase(entry);
  list.rewrite(listed);
  if (listed.entries.empty()) list.remove();
  task_.log(v1::TaskLogChunk::STREAM_STDERR,
            "[hive: removed input '" + path + "', which " + to_string(*owner) + " had left behind]\n");
  return std::nullopt;
}

std::optional<task_failure> staged_inputs::claim_paths() {
  const auto known = node_.get_task(task_.id());
  const std::int64_t created_unix_ms = known ? known->status().created_unix_ms() : 0;
  const input_list::contents earlier = list_.read();
  const bool is_foreign = known && earlier.created_unix_ms != 0 && earlier.created_unix_ms != created_unix_ms;
  if (is_foreign && list_.lock() == input_list::lock_state::busy)
    return task_failure{
        "a running task of another cluster has inputs in cwd: see " + list_.path().string(), true, {}, {}};
  if (earlier.attempt > task_.attempt().value)
    return task_failure{"a later attempt has put its inputs into cwd: see " + list_.path().string(), true, {}, {}};
  input_list::contents own{task_.attempt().value, created_unix_ms, input_list::mount_of(folder_), {}};
  std::optional<task_failure> conflict;
  for (const v1::FileInput& input : task_.spec().input_files()) {
    const std::filesystem::path path = folder_ / input.path();
    const std::string key = input_list::key_of(input.path());
    const auto listed = earlier.entries.find(key);
    if (listed != earlier.entries.end() && is_path_taken(path)) clear_own_leftover(input.path(), listed->second.tree);
    if (!input.has_file()) continue;
    own.entries[key].tree = input.file().tree();
    if (!conflict && is_path_taken(path)) conflict = clear_other_leftover(input.path());
  }
  list_.remove();
  if (conflict) return conflict;
  // The step runs without a list too: `cwd` may be read-only, with the inputs in a writable folder below it.
  has_list_ = list_.create(own);
  return std::nullopt;
}

}  // namespace hive::apps
