#include "metrics/activity_file.hpp"

#include <fstream>
#include <string>
#include <string_view>
#include <system_error>
#include <utility>

#include <zlib.h>

#include "metrics/activity.hpp"

namespace hive::metrics {
namespace {

constexpr std::uintmax_t activity_file_bytes_max = 64 << 20;
/// A history from further in the future would collect all new events in its last period.
constexpr std::int64_t activity_clock_slack_ms = 60'000;

/// The first line of the file: the name of the format, and a checksum of the rest.
std::string activity_header(std::string_view body) {
  const auto sum = crc32_z(0, reinterpret_cast<const Bytef*>(body.data()), body.size());
  return "hive-activity-1 " + std::to_string(sum) + "\n";
}

}  // namespace

activity_file::activity_file(activity& history, std::filesystem::path path, std::int64_t now_unix_ms,
                             std::chrono::milliseconds interval)
    : history_(history), path_(std::move(path)) {
  load(now_unix_ms);
  saver_.emplace(interval, [this] { save(); });
}

activity_file::~activity_file() {
  saver_.reset();
  save();
}

void activity_file::load(std::int64_t now_unix_ms) {
  std::error_code problem;
  const std::uintmax_t bytes = std::filesystem::file_size(path_, problem);  // fails unless it is a regular file
  if (problem || bytes > activity_file_bytes_max) return;
  std::string text(bytes, '\0');
  std::ifstream(path_, std::ios::binary).read(text.data(), static_cast<std::streamsize>(bytes));
  const std::string body = text.substr(text.find('\n') + 1);
  if (text.starts_with(activity_header(body))) history_.load(body, now_unix_ms + activity_clock_slack_ms);
}

void activity_file::save() {
  const std::uint64_t changes = history_.changes();
  if (changes == saved_changes_) return;
  const std::string body = history_.save();
  const std::filesystem::path draft = path_.string() + ".new";
  // The file is not synced. After a power cut, the checksum rejects what is incomplete.
  std::ofstream file(draft, std::ios::binary | std::ios::trunc);
  file << activity_header(body) << body;
  file.close();
  std::error_code problem;
  if (file) std::filesystem::rename(draft, path_, problem);
  if (file && !problem) {
    saved_changes_ = changes;
  } else {
    std::filesystem::remove(draft, problem);
  }
}

}  // namespace hive::metrics
