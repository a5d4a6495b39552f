#include "apps/hivectl/session.hpp"

namespace hive::hivectl {

void add_file_commands(CLI::App&, session&) {}

}  // namespace hive::hivectl
