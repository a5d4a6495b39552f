#include "apps/hivectl/definitions/definition_commands.hpp"

namespace hive::hivectl {

void add_definition_commands(CLI::App&, session&) {}

}  // namespace hive::hivectl
