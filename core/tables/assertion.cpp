#include "core/tables/assertion.hpp"

#include <string>
#include <string_view>

#include "core/tables/features.hpp"

namespace hive::core {

void fail_assertion(std::uint64_t level, const char* condition, const char* file, int line) {
  if (!asserts_at_every_level && !has_feature(level, feature::assertions)) return;
  const std::string_view path{file};
  throw broken_invariant{"assertion failed at " + std::string{path.substr(path.rfind('/') + 1)} + ":" +
                         std::to_string(line) + ": " + condition};
}

}  // namespace hive::core
