#include "core/tables/assertion.hpp"

#include <string>
#include <string_view>

namespace hive::core {

void fail_assertion(const char* condition, const char* file, int line) {
  const std::string_view path{file};
  throw broken_invariant{"assertion failed at " + std::string{path.substr(path.rfind('/') + 1)} + ":" +
                         std::to_string(line) + ": " + condition};
}

}  // namespace hive::core
