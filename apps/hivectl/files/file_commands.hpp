#pragma once

#include <functional>
#include <utility>

#include "apps/hivectl/session.hpp"

namespace hive::hivectl {

/// Makes `run` the command's action. It gets the connection, and returns the exit status.
inline void on_connected(CLI::App& command, session& context, std::function<result<int>(client&)> run) {
  command.callback([&context, run = std::move(run)] {
    context.action = [&context, run] {
      const auto connection = context.connection();
      if (!connection) return context.failed_status;
      const result<int> status = run(*connection);
      if (status) return *status;
      const error& failure = status.failure();
      // The usual advice is about the node, not about a local file or its content.
      const bool says_it_all = failure.field == "path" || failure.code == errc::data_loss;
      return says_it_all ? fail(failure, {}) : fail(context, failure);
    };
  });
}

void add_cache_commands(CLI::App& app, session& context);
/// Adds `outputs` to the group `task`.
void add_outputs_command(CLI::App& tasks, session& context);

}  // namespace hive::hivectl
