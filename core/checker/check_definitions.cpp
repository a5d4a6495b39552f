#include "core/checker/check_run.hpp"

namespace hive::core::views {

void check_definitions(check_run&) {}

}  // namespace hive::core::views
