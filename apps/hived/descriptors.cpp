#include "apps/hived/descriptors.hpp"

#include <string>

#include "base/file_limit.hpp"

namespace hive::apps {
namespace {

/// A node without any connection has some twenty open.
constexpr unsigned long descriptors_min = 64;

}  // namespace

result<void> raise_descriptor_limit() {
  raise_file_limit();
  const unsigned long limit = file_limit();
  if (limit >= descriptors_min) return {};
  return error{errc::failed_precondition,
               "the open file limit is " + std::to_string(limit) + ", but hived needs at least " +
                   std::to_string(descriptors_min) + ": raise it (ulimit -n, or LimitNOFILE= in systemd)",
               {}};
}

}  // namespace hive::apps
