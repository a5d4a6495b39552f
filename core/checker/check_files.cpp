#include "core/checker/check_run.hpp"

namespace hive::core::views {

void check_files(check_run&) {}

}  // namespace hive::core::views
