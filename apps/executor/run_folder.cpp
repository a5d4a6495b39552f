#include "apps/executor/run_folder.hpp"

#include <fcntl.h>
#include <sys/stat.h>
#include <unistd.h>

#include <algorithm>
#include <array>
#include <cerrno>
#include <cstring>
#include <filesystem>
#include <set>
#include <string_view>

#include <nlohmann/json.hpp>

#include "base/file_io.hpp"

namespace hive::executor {
namespace {

namespace fs = std::filesystem;

constexpr std::size_t file_name_bytes_max = 240;
constexpr std::ptrdiff_t item_files_max = 10'000;
constexpr mode_t folder_mode = 0700;
constexpr mode_t file_mode = 0600;
constexpr std::string_view truncated_suffix = ".truncated";
constexpr std::string_view lines_suffix = ".jsonl";
constexpr mode_t mode_bits = 07777;
constexpr std::string_view empty_index = "{}";

bool write_file(const std::string& path, std::string_view bytes) {
  const unique_fd file{::open(path.c_str(), O_WRONLY | O_CREAT | O_EXCL | O_CLOEXEC, file_mode)};
  return file.is_open() && write_all(file.get(), bytes);
}

/// A file that may be there already, with anything in it. Not truncated first: some file systems write such a file out
/// at once.
bool write_file_again(const std::string& path, std::string_view bytes) {
  const unique_fd file{::open(path.c_str(), O_WRONLY | O_CREAT | O_NOFOLLOW | O_CLOEXEC, file_mode)};
  return file.is_open() && write_all(file.get(), bytes) &&
         ::ftruncate(file.get(), static_cast<off_t>(bytes.size())) == 0;
}

/// A folder that holds exactly these, and that nobody has taken permissions from.
bool holds_only(const std::string& path, const std::set<std::string>& names) {
  struct stat about {};
  if (::lstat(path.c_str(), &about) != 0 || !S_ISDIR(about.st_mode) || (about.st_mode & mode_bits) != folder_mode)
    return false;
  std::size_t count = 0;
  std::error_code failure;
  for (auto entry = fs::directory_iterator{path, failure}; !failure && entry != fs::directory_iterator{};
       entry.increment(failure)) {
    if (!names.contains(entry->path().filename().string())) return false;
    ++count;
  }
  return !failure && count == names.size();
}

bool holds_text(const std::string& path, std::string_view text) {
  const unique_fd file{::open(path.c_str(), O_RDONLY | O_NOFOLLOW | O_CLOEXEC)};
  std::array<char, 16> found{};
  const ssize_t count = file.is_open() ? ::read(file.get(), found.data(), found.size()) : -1;
  return count >= 0 && std::string_view{found.data(), static_cast<std::size_t>(count)} == text;
}

std::optional<std::array<timespec, 4>> times_of_change(const run_folder& folder) {
  const std::array<std::string, 4> parts{folder.path(), folder.inputs(), folder.scratch(), folder.index()};
  std::array<timespec, 4> times{};
  for (std::size_t i = 0; i < parts.size(); ++i) {
    struct stat about {};
    if (::lstat(parts[i].c_str(), &about) != 0) return std::nullopt;
    times[i] = about.st_ctim;
  }
  return times;
}

bool is_before(const timespec& one, const timespec& other) {
  return one.tv_sec < other.tv_sec || (one.tv_sec == other.tv_sec && one.tv_nsec < other.tv_nsec);
}

bool is_same(const timespec& one, const timespec& other) {
  return one.tv_sec == other.tv_sec && one.tv_nsec == other.tv_nsec;
}

/// A file that only we know: one with another name elsewhere must not be written again.
bool is_own_file(const std::string& path) {
  struct stat about {};
  return ::lstat(path.c_str(), &about) == 0 && S_ISREG(about.st_mode) && about.st_nlink == 1 &&
         (about.st_mode & mode_bits) == file_mode;
}

error cannot_write(const std::string& path) {
  return {errc::unavailable, "cannot write " + path + ": " + std::strerror(errno), {}};
}

/// Items are named 0000.json to 9999.json, so that a shell lists them in their order.
result<void> write_input(const std::string& path, const step_input& input) {
  if (!input.why_withheld.empty()) return ::mkdir(path.c_str(), folder_mode) == 0 ? result<void>{} : cannot_write(path);
  if (!input.has_item_files) return write_file(path, input.bytes) ? result<void>{} : cannot_write(path);
  std::string_view lines = input.bytes;
  const auto count = std::count(lines.begin(), lines.end(), '\n');
  if (count > item_files_max) {
    return error{errc::invalid_argument,
                 "step " + input.step_name + " has " + std::to_string(count) +
                     " items, but `inputs: files` supports at most 10000: use `inputs: lines` instead",
                 "payload.inputs"};
  }
  if (::mkdir(path.c_str(), folder_mode) != 0) return cannot_write(path);
  for (std::ptrdiff_t i = 0; i < count; ++i) {
    const std::string file = path + "/" + std::to_string(item_files_max + i).substr(1) + ".json";
    const std::string_view line = lines.substr(0, lines.find('\n') + 1);
    if (!write_file(file, line)) return cannot_write(file);
    lines.remove_prefix(line.size());
  }
  return {};
}

std::string json_text(const std::string& text) {
  return nlohmann::json(text).dump(-1, ' ', false, nlohmann::json::error_handler_t::replace);
}

}  // namespace

std::string input_file_name(const step_input& input, std::size_t index) {
  constexpr const char* digits = "0123456789ABCDEF";
  std::string name;
  for (const char letter : input.step_name) {
    const auto byte = static_cast<unsigned char>(letter);
    const bool is_plain =
        letter != '/' && letter != '%' && byte >= 0x20 && byte != 0x7F && !(name.empty() && letter == '.');
    if (is_plain) {
      name += letter;
    } else {
      name += {'%', digits[byte >> 4], digits[byte & 15]};
    }
  }
  // The ending is for those that are: no step's own name has it.
  if (name.ends_with(truncated_suffix)) name.replace(name.size() - truncated_suffix.size(), 1, "%2E");
  // A '%' that no two hex digits follow stands in no other name.
  if (name.empty() || name.size() > file_name_bytes_max) name = "%input-" + std::to_string(index);
  if (input.is_array && !input.has_item_files) name += lines_suffix;
  return input.is_truncated && input.why_withheld.empty() ? name.append(truncated_suffix) : name;
}

result<void> run_folder::fill(const std::vector<step_input>& inputs, const std::string& script) {
  std::set<std::string> line_files;
  std::string index_text = "{";  // by hand: a thousand inputs take no time
  for (std::size_t i = 0; i < inputs.size(); ++i) {
    std::string name = input_file_name(inputs[i], i);
    // A step "a.jsonl" beside an array "a".
    if (name.ends_with(lines_suffix) && !line_files.insert(name).second) name = "%input-" + std::to_string(i);
    files_.push_back(this->inputs() + "/" + name);
    if (auto written = write_input(files_.back(), inputs[i]); !written) return written;
    index_text += (i == 0 ? "" : ",") + json_text(inputs[i].step_name) + R"(:{"file":)" + json_text(name) +
                  R"(,"truncated":)" + (inputs[i].is_truncated ? "true}" : "false}");
  }
  index_text += "}";
  const bool is_written = is_index_empty_ && inputs.empty();
  if (!is_written && !write_file_again(index(), index_text)) return cannot_write(index());
  if (script.empty()) return {};
  files_.push_back(this->script());
  if (!write_file(this->script(), script)) return cannot_write(this->script());
  return {};
}

result<run_folder> run_folder::create(std::string path, const std::vector<step_input>& inputs,
                                      const std::string& script) {
  if (::mkdir(path.c_str(), folder_mode) != 0) return cannot_write(path);
  run_folder folder{std::move(path)};
  for (const std::string& part : {folder.inputs(), folder.scratch()}) {
    if (::mkdir(part.c_str(), folder_mode) != 0) return cannot_write(part);
  }
  if (auto filled = folder.fill(inputs, script); !filled) return filled.failure();
  return folder;
}

result<run_folder> run_folder::reuse(clean_folder clean, const std::vector<step_input>& inputs,
                                     const std::string& script) {
  run_folder folder{clean.path};
  const auto times = times_of_change(folder);
  if (!times) return cannot_write(clean.path);
  const bool is_as_left = std::equal(times->begin(), times->end(), clean.changed_at.begin(), is_same);
  folder.is_index_empty_ = clean.is_index_empty && is_as_left;
  if (auto filled = folder.fill(inputs, script); !filled) return filled.failure();
  if (!folder.is_index_empty_ || !inputs.empty() || !script.empty()) return folder;
  // The times of files go by the system's ticks: a second change in one tick would not be seen.
  timespec now{};
  ::clock_gettime(CLOCK_REALTIME_COARSE, &now);
  const auto is_older = [&](const timespec& changed) { return is_before(changed, now); };
  if (std::all_of(clean.changed_at.begin(), clean.changed_at.end(), is_older)) folder.known_ = std::move(clean);
  return folder;
}

std::optional<clean_folder> run_folder::keep() {
  for (const std::string& file : files_) ::unlink(file.c_str());
  files_.clear();
  const auto times = times_of_change(*this);
  if (!times) return std::nullopt;
  if (known_ && std::equal(times->begin(), times->end(), known_->changed_at.begin(), is_same)) {
    path_.clear();
    return std::exchange(known_, std::nullopt);
  }
  const bool is_as_made = holds_only(path_, {"inputs", "inputs.json", "tmp"}) && holds_only(inputs(), {}) &&
                          holds_only(scratch(), {}) && is_own_file(index());
  if (!is_as_made) return std::nullopt;
  const bool is_index_empty = holds_text(index(), empty_index);
  return clean_folder{std::exchange(path_, {}), *times, is_index_empty};
}

run_folder::~run_folder() {
  if (!path_.empty()) remove_folder(path_);
}

void remove_folder(const std::string& path) {
  std::error_code ignored;
  fs::remove_all(path, ignored);
  if (!ignored) return;
  // A process may have taken its own permissions away from a folder.
  for (auto walk = fs::recursive_directory_iterator{path, fs::directory_options::skip_permission_denied, ignored};
       !ignored && walk != fs::recursive_directory_iterator{}; walk.increment(ignored)) {
    std::error_code unchanged;
    if (walk->is_directory(unchanged) && !walk->is_symlink(unchanged)) {
      fs::permissions(walk->path(), fs::perms::owner_all, unchanged);
    }
  }
  fs::remove_all(path, ignored);
}

}  // namespace hive::executor
