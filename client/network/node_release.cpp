#include "client/network/node_release.hpp"

#include <charconv>
#include <limits>
#include <string_view>

namespace hive {

std::uint32_t release_level(const v1::HelloResponse& hello) {
  constexpr std::uint32_t level_of_1_0 = 19;
  constexpr std::uint32_t level_of_2_0 = 24;
  const std::string_view version = hello.version();
  if (version.starts_with("0.")) return level_of_1_0;  // release 1.0.0 calls itself 0.1.0
  if (!version.starts_with("1.") && !version.starts_with("2.")) return std::numeric_limits<std::uint32_t>::max();
  std::uint32_t minor = 0;
  std::from_chars(version.data() + 2, version.data() + version.size(), minor);
  return (version.starts_with('1') ? level_of_1_0 : level_of_2_0) + minor;
}

}  // namespace hive
