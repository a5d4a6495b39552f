#pragma once

#include <string>
#include <vector>

#include <CLI/CLI.hpp>

#include "base/result.hpp"
#include "hive/v1/access.pb.h"

namespace hive::hivectl {

/// The scope of a new token or certificate. Both lists empty: it has none.
struct scope_options {
  std::vector<std::string> task_types;
  std::vector<std::string> queues;
};

/// Adds --type and --queue.
void add_scope_options(CLI::App& command, scope_options& options);
/// invalid_argument, for the option at fault.
result<v1::TaskScope> read_scope(const scope_options& options);

}  // namespace hive::hivectl
