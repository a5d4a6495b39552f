#include "core/checker/check_run.hpp"

namespace hive::core::views {

void check_sub_plans(check_run&) {}

}  // namespace hive::core::views
