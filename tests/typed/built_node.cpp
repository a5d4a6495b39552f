#include <cstdlib>

namespace {

// hive::test_node starts the hived of this build, unless the environment names another one.
[[maybe_unused]] const int hived_chosen = ::setenv("HIVED", HIVE_BUILT_HIVED, 0);

}  // namespace
