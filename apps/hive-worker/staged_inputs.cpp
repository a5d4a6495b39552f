#include "apps/hive-worker/staged_inputs.hpp"

#include <fcntl.h>
#include <unistd.h>

#include <cstdint>
#include <map>
#include <sstream>
#include <system_error>
#include <utility>

#include "apps/executor/run_folder.hpp"
#include "base/file_io.hpp"
#include "base/file_tree.hpp"
#include "client/files.hpp"

namespace hive::apps {
namespace {

/// Each input takes 130 bytes, so this is more than a task can have.
constexpr std::size_t input_list_bytes_max = 1UL << 20U;

bool is_path_taken(const std::filesystem::path& path) {
  std::error_code ignored;
  return std::filesystem::exists(std::filesystem::symlink_status(path, ignored));
}

}  // namespace

/// The file has the attempt's number, and then a line for each input with the hash of its path and its tree.
struct staged_inputs::input_list {
  std::uint64_t attempt = 0;  // 0: there is no list
  std::map<std::string, std::string> trees;
};

staged_inputs::staged_inputs(task_context& task, std::filesystem::path folder)
    : task_(task), folder_(std::move(folder)), list_path_(folder_ / (".hive-inputs-" + to_string(task.id()))) {}

staged_inputs::~staged_inputs() {
  // A worker that was cut off can still be here when the next attempt has begun.
  if (!has_claimed_ || read_list().attempt > task_.attempt().value) return;
  for (const std::filesystem::path& path : staged_) executor::remove_folder(path.string());
  ::unlink(list_path_.c_str());
}

staged_inputs::input_list staged_inputs::read_list() const {
  input_list list;
  const unique_fd file{::open(list_path_.c_str(), O_RDONLY | O_CLOEXEC | O_NOFOLLOW | O_NONBLOCK)};
  if (!file.is_open()) return list;
  std::string text(input_list_bytes_max, '\0');
  if (!pread_all(file.get(), text, 0)) return list;
  std::istringstream words{text};
  words >> list.attempt;
  for (std::string path, tree; words >> path >> tree;) list.trees[path] = tree;
  return list;
}

void staged_inputs::write_list() {
  std::string text = std::to_string(task_.attempt().value) + "\n";
  for (const v1::FileInput& input : task_.spec().input_files()) {
    if (input.has_file()) text += sha256_hex(input.path()) + " " + input.file().tree() + "\n";
  }
  // The step runs without a list too: `cwd` may be read-only, with the inputs in a writable folder below it.
  const unique_fd file{::open(list_path_.c_str(), O_WRONLY | O_CREAT | O_EXCL | O_CLOEXEC, 0666)};
  if (file.is_open() && write_all(file.get(), text)) ::fsync(file.get());
}

void staged_inputs::clear_leftover(const std::string& path, const std::string& tree) {
  const std::filesystem::path leftover = folder_ / path;
  std::error_code failure;
  if (!std::filesystem::is_symlink(leftover, failure)) {
    const auto found = file_client::reference_of(leftover);
    if (found && found->tree() == tree) return executor::remove_folder(leftover.string());
  }
  std::string kept = path + ".hive-saved";
  for (int number = 2; is_path_taken(folder_ / kept); ++number) kept = path + ".hive-saved-" + std::to_string(number);
  std::filesystem::rename(leftover, folder_ / kept, failure);
  if (failure) return;
  task_.log(v1::TaskLogChunk::STREAM_STDERR,
            "[hive: input '" + path + "' of an earlier attempt had changed, and was saved as '" + kept + "']\n");
}

std::optional<task_failure> staged_inputs::claim_paths() {
  const input_list earlier = read_list();
  if (earlier.attempt > task_.attempt().value)
    return task_failure{"a later attempt has put its inputs into cwd: see " + list_path_.string(), true, {}, {}};
  std::optional<task_failure> conflict;
  for (const v1::FileInput& input : task_.spec().input_files()) {
    const std::filesystem::path path = folder_ / input.path();
    const auto listed = earlier.trees.find(sha256_hex(input.path()));
    if (listed != earlier.trees.end() && is_path_taken(path)) clear_leftover(input.path(), listed->second);
    if (conflict || !input.has_file() || !is_path_taken(path)) continue;
    conflict = task_failure{"input '" + input.path() + "': already_exists: " + path.string() +
                                " already exists: remove it, or give the input another path",
                            false,
                            {},
                            {}};
  }
  ::unlink(list_path_.c_str());
  if (conflict) return conflict;
  has_claimed_ = true;
  write_list();
  return std::nullopt;
}

}  // namespace hive::apps
