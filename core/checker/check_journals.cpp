#include "core/checker/check_run.hpp"

namespace hive::core::views {

void check_journals(check_run&) {}

}  // namespace hive::core::views
