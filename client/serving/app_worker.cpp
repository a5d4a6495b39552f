#include "client/serving/app_worker.hpp"

#include <unistd.h>

#include <array>
#include <cstdio>
#include <cstdlib>
#include <utility>

#include <spdlog/logger.h>

#include "base/hex_text.hpp"
#include "base/utf8.hpp"
#include "client/app/app_state.hpp"
#include "client/app/task_spec.hpp"
#include "client/network/forks.hpp"
#include "client/network/threads.hpp"
#include "client/serving/handler_call.hpp"
#include "client/session/app_attempt.hpp"
#include "client/session/worker_session.hpp"
#include "config/logging.hpp"

namespace hive {
namespace {

/// EX_TEMPFAIL, as in the other SDKs: a supervisor should start the worker again.
constexpr int hung_exit_status = 75;

/// The random part tells apart two apps of one process, and containers whose process ids are the same.
std::string make_worker_name(const std::string& app_name) {
  constexpr std::size_t app_name_bytes_max = 40;
  std::array<char, 66> host{};
  ::gethostname(host.data(), host.size() - 1);
  return std::string{cut_utf8(app_name, app_name_bytes_max)} + "-" + host.data() + "-" + std::to_string(::getpid()) +
         "-" + to_hex(random_number(), 6);
}

worker_options worker_options_of(const detail::app_state& state) {
  const app_options& chosen = state.options;
  for (const std::string& queue : chosen.queues) {
    if (queue.find_first_of(",*") != std::string::npos)
      throw_call_error({errc::invalid_argument, "cannot be a list or a pattern: give each queue separately", "queues"});
  }
  if (chosen.drain_timeout < duration{0} || chosen.drain_timeout > std::chrono::days{365})
    throw_call_error({errc::invalid_argument, "must be from 0 to 365 days", "drain_timeout"});
  worker_options options;
  options.name = chosen.worker_name.empty() ? make_worker_name(state.name) : chosen.worker_name;
  options.labels = chosen.labels;
  for (const std::string& pool : chosen.resources) options.resources.push_back(detail::split_resource(pool));
  options.capabilities = chosen.capabilities;
  options.queues = chosen.queues;
  options.slots = chosen.slots;
  options.connection = state.connection->settings();
  options.drain_timeout = chosen.drain_timeout;
  options.kill_grace = chosen.kill_grace;
  options.supports_files = true;
  return options;
}

[[noreturn]] void refuse_call(std::string why) { throw_call_error({errc::failed_precondition, std::move(why), {}}); }

/// Ends the process without destructors, because a hung thread may still use what they would destroy.
[[noreturn]] void exit_beside_hung_threads(int status) {
  config::logger("worker")->flush();
  if (::ftrylockfile(stdout) == 0) std::fflush(stdout);  // a hung thread may hold that lock
  std::quick_exit(status);
}

}  // namespace

app_worker::borrowed_handler app_worker::add(const std::string& type, detail::handler_body body,
                                             detail::input_check check) {
  detail::throw_if_failed(state_->check_usable());
  auto handler = std::make_shared<const detail::handler_body>(std::move(body));  // destroyed without the lock
  const std::lock_guard lock(mutex_);
  const auto is_deferred = [](const auto& one) { return std::holds_alternative<detail::deferred_body>(*one); };
  // The old one need not be withdrawn yet, because a supervisor can learn of an actor's end before the app does.
  const bool replaces = worker_ && handlers_.contains(type) && is_deferred(handlers_[type]) && is_deferred(handler);
  if (is_stopped_) refuse_call("cannot add a handler for " + type + ": the app has been stopped");
  if (worker_ && !replaces) refuse_call("cannot add a handler for " + type + ": call on() before start() or work()");
  if (!replaces && handlers_.contains(type))
    throw_call_error({errc::already_exists, type + " already has a handler; to mock it, call replace()", "type"});
  if (replaces && worker_->session()->refusal().code != errc::none) throw_call_error(worker_->session()->refusal());
  handlers_[type].swap(handler);
  input_checks_[type] = check;
  withdrawn_.erase(type);
  if (replaces) {
    std::unique_lock in_slot(slots_[type]->mutex);
    slots_[type]->handler = handlers_[type];
    in_slot.unlock();
    worker_->session()->resume(type);
  }
  return handlers_[type];
}

void app_worker::remove(const std::string& type) {
  detail::throw_if_failed(state_->check_usable());
  handler_table::node_type removed;  // destroyed without the lock
  const std::lock_guard lock(mutex_);
  if (worker_ || is_stopped_) refuse_call("cannot replace the handler of " + type + " after start() or work()");
  removed = handlers_.extract(type);
  if (!removed) throw_call_error({errc::not_found, type + " has no handler to replace", "type"});
}

void app_worker::withdraw(const std::string& type, const borrowed_handler& handler, const std::string& why) {
  if (is_forked_child()) return;
  const auto withdrawn = handler.lock();  // destroyed without the lock
  const std::lock_guard lock(mutex_);
  if (!handlers_.contains(type) || handlers_[type] != withdrawn) return;
  withdrawn_.emplace(type, why);
  if (worker_) return worker_->session()->withdraw(type, why);
  handlers_.erase(type);
  config::logger("worker")->warn("the worker takes no more tasks of a type type={}: {}", type, why);
}

worker& app_worker::launch(bool owns_process) {
  detail::throw_if_failed(state_->check_usable());
  const std::lock_guard lock(mutex_);
  if (worker_ || is_stopped_) refuse_call("an app's worker starts only once, and this one has been started or stopped");
  auto rules = std::make_shared<app_rules>();
  rules->version = state_->options.version;
  rules->replays_always = state_->options.replay_always;
  rules->owns_process = owns_process;
  auto made = std::make_unique<worker>(worker_options_of(*state_));
  for (const auto& [type, body] : handlers_) {
    if (std::holds_alternative<detail::workflow_body>(*body)) rules->workflows.insert(type);
    if (std::holds_alternative<detail::deferred_body>(*body)) rules->deferred.insert(type);
    const auto current = slots_[type] = std::make_shared<slot>();
    current->handler = body;
    made->on(type, [current](task_context& running) -> task_outcome {
      std::unique_lock in_slot(current->mutex);
      const auto handler = current->handler.lock();
      in_slot.unlock();
      return handler ? call_app_handler(*handler, running) : task_returned{"the worker was stopped"};
    });
  }
  made->app_ = std::move(rules);
  detail::throw_if_failed(made->start());
  worker_ = std::move(made);
  return *worker_;
}

int app_worker::work() {
  const auto begin = [this]() -> result<worker*> { return &launch(/*owns_process=*/true); };
  const result<void> ended = worker::run_started(/*handles_signals=*/true, begin);
  int status = EXIT_SUCCESS;
  if (!ended) status = ended.failure().field == hung_handlers_field ? hung_exit_status : EXIT_FAILURE;
  if (!close()) exit_beside_hung_threads(status);
  return status;
}

void app_worker::stop() {
  if (is_forked_child()) return;
  {
    const std::lock_guard lock(mutex_);
    is_stopped_ = true;
  }
  if (worker_session* const running = session()) {
    running->drain();
    running->wait(state_->options.drain_timeout);
  }
  close();
}

bool app_worker::close() {
  worker_session* const running = session();
  const bool is_clean = running == nullptr || running->close();
  handler_table released;  // destroyed without the lock
  const std::lock_guard lock(mutex_);
  released.swap(handlers_);
  return is_clean;
}

std::optional<error> app_worker::worker_error() const {
  const worker_session* const running = session();
  if (running != nullptr && running->refusal().code != errc::none) return running->refusal();
  if (is_forked_child()) return std::nullopt;
  const std::lock_guard lock(mutex_);
  if (withdrawn_.empty()) return std::nullopt;
  const auto& [type, why] = *withdrawn_.begin();
  return error{errc::failed_precondition, "the worker takes no tasks of the type " + type + ": " + why, "task_types"};
}

app_worker::handler_table app_worker::workflows() const {
  const std::lock_guard lock(mutex_);
  handler_table found = handlers_;
  std::erase_if(found, [](const auto& one) { return !std::holds_alternative<detail::workflow_body>(*one.second); });
  return found;
}

std::map<std::string, detail::input_check> app_worker::input_checks() const {
  const std::lock_guard lock(mutex_);
  return input_checks_;
}

worker_session* app_worker::session() const {
  if (is_forked_child()) return nullptr;
  const std::lock_guard lock(mutex_);
  return worker_ ? worker_->session() : nullptr;
}

std::shared_ptr<app_worker> app::make_worker() const { return make_shared_in_parent<app_worker>(state_); }

detail::withdrawal app::add(const detail::declared& served, detail::handler_body body, detail::input_check check) {
  const auto added = worker_->add(served.type, std::move(body), check);
  return [weak = std::weak_ptr{worker_}, added, type = std::string{served.type}](const std::string& why) {
    if (const auto serving = weak.lock()) serving->withdraw(type, added, why);
  };
}

void app::remove(const detail::declared& served) { worker_->remove(served.type); }
void app::start() { worker_->launch(/*owns_process=*/false); }

int app::work() {
  const auto serving = worker_;  // another thread may destroy the app meanwhile
  return serving->work();
}

void app::stop_worker() {
  if (!handler_scope::is_in_handler_of(worker_->session())) return worker_->stop();
  // A handler destroys its own app, as exit() does to a static one, and cannot wait for itself.
  start_thread([serving = worker_] { serving->stop(); }).detach();
}

std::optional<error> app::worker_error() const { return worker_->worker_error(); }

void app::stop() {
  if (handler_scope::is_in_handler_of(worker_->session()))
    refuse_call("a handler cannot call stop(), which waits for the handlers");
  worker_->stop();
}

}  // namespace hive
