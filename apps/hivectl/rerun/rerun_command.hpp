#pragma once

#include "apps/hivectl/session.hpp"

namespace hive::hivectl {

/// Adds `hivectl plan rerun`.
void add_plan_rerun(CLI::App& plans, session& context);

}  // namespace hive::hivectl
