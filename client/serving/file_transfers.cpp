#include "client/app.hpp"
#include "client/app/app_state.hpp"
#include "client/files.hpp"
#include "client/serving/app_worker.hpp"
#include "client/session/app_attempt.hpp"
#include "client/session/worker_session.hpp"

namespace hive {
namespace {

file_client file_client_of(detail::app_state& state, const app_worker& serving, std::string_view call) {
  detail::throw_if_failed(state.check_usable());
  handler_scope::check_outside_workflow(call);
  file_client files{client{state.connection}};
  if (!handler_scope::is_in_handler_of(serving.session())) return files;
  const v1::TaskAssignment& assignment = handler_scope::current_attempt().task()->assignment;
  return files.for_task(task_id{assignment.task_id()}, attempt{assignment.attempt()});
}

/// A handler waits for a store that is full or unreachable, so that it keeps its finished work.
transfer_options transfer_here() {
  if (!handler_scope::is_in_task()) return {};
  const job current{std::make_shared<const app_attempt>(handler_scope::current_attempt())};
  const auto say = [current](const error& why) { current.progress(0, "waiting for the file store: " + why.message); };
  return {.on_wait = say, .stop = handler_scope::current_stop_token(), .waits_forever = true};
}

}  // namespace

file app::upload(const std::string& path) {
  const v1::FileRef stored = file_client_of(*state_, *worker_, "app.upload").put(path, transfer_here()).value();
  return {stored.tree(), stored.bytes()};
}

void app::download(const file& stored, const std::string& path) {
  const auto done = file_client_of(*state_, *worker_, "app.download").get(stored.tree, path, transfer_here());
  if (!done && done.failure().code == errc::already_exists) {
    const auto present = file_client::scan(path, transfer_here());
    if (present && present->reference.tree() == stored.tree) return;
  }
  detail::throw_if_failed(done);
}

}  // namespace hive
