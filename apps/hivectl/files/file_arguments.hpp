#pragma once

#include <string>
#include <vector>

#include "apps/hivectl/session.hpp"
#include "base/packed_plan.hpp"
#include "client/files.hpp"

namespace hive::hivectl {

/// Options that draw a progress bar on a terminal, and say once why a transfer waits.
transfer_options shown_transfer();

/// A task by its id, or a step as PLAN/STEP.
result<v1::Task> find_task(client& connection, const std::string& text);
/// The hash of a tree that is given as HASH, {"$file": HASH}, TASK/OUTPUT or PLAN/STEP/OUTPUT.
result<std::string> find_tree(client& connection, const std::string& text);

/// Adds --no-cache [STEP]. Without a step, `steps` gets "*".
void add_no_cache_option(CLI::App& command, std::vector<std::string>& steps);
/// Refuses a name that is not that of a step with a cache or a sub-plan.
result<void> set_no_cache(const std::vector<std::string>& steps, packed_plan& plan);

}  // namespace hive::hivectl
