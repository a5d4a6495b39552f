#include "apps/hived/disk_failures.hpp"

#include <algorithm>
#include <fstream>
#include <vector>

namespace hive::apps {
namespace {

constexpr const char* file_name = "disk-failures.txt";
constexpr std::ptrdiff_t failures_max = 3;
constexpr std::uint64_t window_ms = 600'000;

}  // namespace

void note_disk_failure(const std::filesystem::path& data_dir, std::int64_t now_unix_ms) {
  std::ofstream(data_dir / file_name, std::ios::app) << now_unix_ms << '\n';
}

result<void> check_disk_failures(const std::filesystem::path& data_dir) {
  std::ifstream file(data_dir / file_name);
  std::vector<std::uint64_t> times;
  for (std::uint64_t time = 0; file >> time;) times.push_back(time);
  if (std::ssize(times) < failures_max) return {};
  const auto [first, last] = std::minmax_element(times.end() - failures_max, times.end());
  if (*last - *first > window_ms) return {};
  return error{errc::failed_precondition,
               "disk writes failed three times within ten minutes: check the kernel log, replace the disk if it is "
               "faulty, and then remove " +
                   (data_dir / file_name).string(),
               "node.data_dir"};
}

}  // namespace hive::apps
