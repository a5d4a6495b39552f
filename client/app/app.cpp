#include "client/app.hpp"

#include <tuple>

#include "client/app/app_state.hpp"
#include "client/app/task_spec.hpp"
#include "client/app/waits.hpp"
#include "client/client.hpp"
#include "client/network/forks.hpp"
#include "client/session/app_attempt.hpp"

namespace hive {
namespace {

std::shared_ptr<detail::app_state> open_app(std::string name, app_options options) {
  if (name.empty()) throw_call_error({errc::invalid_argument, "must not be empty", "name"});
  if (is_forked_child()) throw_call_error(forked_child_error());
  return make_shared_in_parent<detail::app_state>(std::move(name), std::move(options));
}

detail::known_task create_task_of(detail::app_state& state, v1::TaskSpec spec) {
  detail::known_task task = detail::identify(spec);
  const task_change created = async_client{state.connection}.create_task(std::move(spec)).get().value();
  state.log_warning(created.id.value, created.warning);
  task.id = created.id.value;
  return task;
}

}  // namespace

const std::shared_ptr<detail::app_state>& detail::state_of(const app& owner) { return owner.state_; }

app::app(std::string name, app_options options) : state_(open_app(std::move(name), std::move(options))) {}

app_options app::refuse_other_edition(std::int64_t edition, app_options options) {
  if (edition == 2028) return options;
  throw_call_error({errc::invalid_argument,
                    "there is no edition " + std::to_string(edition) +
                        ": remove the number, as in hive::app{\"shop\"}, and see docs/upgrade/2.0.md",
                    "edition"});
}

app::~app() {
  stop_worker();
  state_->close();
}

detail::known_task app::create(const detail::declared& called, std::string payload, const task_options& options) {
  detail::throw_if_failed(state_->check_usable());
  handler_scope::check_outside_workflow("app.submit");
  return recognizable(create_task_of(*state_, detail::make_spec(called, std::move(payload), options).value()));
}

detail::known_task app::recognizable(detail::known_task task) {
  // The submission has succeeded even if this read fails, for example because the task has already been purged.
  if (task.idempotency_key.empty()) std::ignore = state_->watcher->confirm(task);
  return task;
}

detail::ending app::create_and_wait(const detail::declared& called, std::string payload, const task_options& options) {
  const auto state = state_;  // another thread may destroy the app during the wait
  detail::throw_if_failed(state->check_usable());
  handler_scope::check_outside_workflow("app.run");
  v1::TaskSpec spec = detail::make_spec(called, std::move(payload), options).value();
  // Before the task exists, so that the error leaves none behind.
  handler_scope::check_wait(*state->connection, {}, spec);
  const detail::known_task task = create_task_of(*state, std::move(spec));
  // This checks again, because only a connected app knows for certain whether it shares its cluster with the worker.
  if (handler_scope::is_in_task()) return detail::read_or_wait_for_end(*state, task, std::nullopt);
  return detail::wait_for_end(*state, task, std::nullopt);
}

std::uint64_t app::parse_id(std::string_view id) { return parse_task_id(id, "id").value().value; }

}  // namespace hive
