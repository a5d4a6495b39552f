#include "apps/hivectl/arguments/scope_options.hpp"

#include "base/task_scope.hpp"

namespace hive::hivectl {

void add_scope_options(CLI::App& command, scope_options& options) {
  command
      .add_option("--type", options.task_types,
                  "Limit it to tasks of this type; a final * matches any rest, but never `process`; repeatable")
      ->allow_extra_args(false);
  command
      .add_option("--queue", options.queues, "Limit it to tasks in this queue; a final * matches any rest; repeatable")
      ->allow_extra_args(false);
}

result<v1::TaskScope> read_scope(const scope_options& options) {
  auto scope = make_scope(options.task_types, options.queues);
  if (scope) return scope;
  const error& failure = scope.failure();
  return error{failure.code, failure.message, failure.field == "queues" ? "--queue" : "--type"};
}

}  // namespace hive::hivectl
