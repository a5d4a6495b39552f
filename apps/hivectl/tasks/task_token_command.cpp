#include "apps/hivectl/tasks/task_token_command.hpp"

#include <memory>
#include <string>

#include "apps/hivectl/arguments/id_arguments.hpp"

namespace hive::hivectl {
namespace {

struct task_token_options {
  std::string id;
  std::string expires;
};

int print_task_token(session& context, const task_token_options& options) {
  const auto id = read_task_id(options.id);
  if (!id) return fail(context, id.failure());
  const auto lifetime_ms = parse_time_option(options.expires, "--expires");
  if (!lifetime_ms) return fail(context, lifetime_ms.failure());
  const auto connection = context.connection();
  if (!connection) return context.failed_status;
  const auto made = connection->create_task_token(*id, milliseconds{*lifetime_ms});
  if (made) return print_outcome(context, *made, made->token());
  error failure = made.failure();
  if (failure.field == "lifetime_ms") failure.field = "--expires";
  return fail(context, failure);
}

}  // namespace

void add_task_token_command(CLI::App& tasks, session& context) {
  CLI::App* const command = tasks.add_subcommand(
      "token", "Print a short-lived token with which a browser can read a task's status, published state and stream.");
  const auto options = std::make_shared<task_token_options>();
  command->add_option("id", options->id, "Task")->required();
  command->add_option("--expires", options->expires, "Lifetime, at most 1h (default: 15m)");
  on_chosen(*command, context, print_task_token, options);
}

}  // namespace hive::hivectl
