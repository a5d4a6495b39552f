#include "client/app/app_state.hpp"

#include <future>
#include <utility>

#include <spdlog/spdlog.h>

#include "client/network/forks.hpp"
#include "client/network/process_settings.hpp"
#include "client/network/threads.hpp"
#include "config/logging.hpp"

namespace hive::detail {
namespace {

constexpr std::size_t logged_warnings_max = 1'000;

error app_destroyed() { return {errc::unavailable, "the app was destroyed", {}}; }

config::client_config settings_of(const app_options& options) {
  config::client_config settings = options.ignores_environment ? config::client_config{} : process_settings().value();
  const auto replace = [](std::string& setting, const std::string& option) {
    if (!option.empty()) setting = option;
  };
  replace(settings.endpoint, options.endpoint);
  replace(settings.tls_certificate, options.tls_certificate);
  replace(settings.tls_key, options.tls_key);
  replace(settings.tls_authority, options.tls_authority);
  replace(settings.tls_server_name, options.tls_server_name);
  if (options.call_timeout) {
    if (*options.call_timeout <= duration{} || *options.call_timeout > std::chrono::days{365})
      throw_call_error({errc::invalid_argument, "must be from 1 ms to 365 days", "call_timeout"});
    settings.total_timeout_ms = options.call_timeout->count();
  }
  return settings;
}

}  // namespace

app_state::app_state(std::string app_name, app_options chosen)
    : name(std::move(app_name)),
      options(std::move(chosen)),
      connection(channel::open(settings_of(options)).value()),
      watcher(std::make_shared<task_watcher>(connection)) {
  post([this] { callback_thread_ = std::this_thread::get_id(); });
}

result<void> app_state::check_usable() const {
  if (is_forked_child()) return forked_child_error();
  if (is_closed_) return app_destroyed();
  return {};
}

void app_state::post(std::function<void()> job) {
  callbacks_.at(steady_time{}, [job = std::move(job)] {  // equal times keep their order
    const program_signals for_callback;
    try {
      job();
    } catch (const std::exception& thrown) {
      config::logger("client")->error("a callback has thrown an exception: {}", thrown.what());
    } catch (...) {
      config::logger("client")->error("a callback has thrown an exception: it is no std::exception");
    }
  });
}

result<void> app_state::post_on_close(const void* key, std::function<void(const error&)> end) {
  const std::lock_guard lock(mutex_);
  if (is_closed_) return app_destroyed();
  on_close_.emplace(key, std::move(end));
  return {};
}

void app_state::forget_on_close(const void* key) {
  decltype(on_close_)::node_type forgotten;  // destroyed after the lock, because it may own anything
  const std::lock_guard lock(mutex_);
  forgotten = on_close_.extract(key);
}

void app_state::log_warning(std::uint64_t id, const std::string& warning) {
  if (warning.empty()) return;
  {
    const std::lock_guard lock(mutex_);
    if (logged_warnings_.size() == logged_warnings_max) logged_warnings_.clear();
    if (!logged_warnings_.insert(warning).second) return;
  }
  config::logger("client")->warn("a call has a warning task={}: {}", to_string(task_id{id}), warning);
}

void app_state::close() {
  if (is_forked_child()) return;
  std::unique_lock lock(mutex_);
  is_closed_ = true;
  auto ends = std::exchange(on_close_, {});
  lock.unlock();
  watcher->close(app_destroyed());
  for (auto& entry : ends) post([end = std::move(entry.second)] { end(app_destroyed()); });
  if (callback_thread_ != std::this_thread::get_id()) return finish_callbacks();
  // A thread cannot wait for itself.
  connection->connection().shared().background().after({}, [self = shared_from_this()] { self->finish_callbacks(); });
}

void app_state::finish_callbacks() {
  std::promise<void> reached;
  post([&reached] { reached.set_value(); });
  reached.get_future().wait();
  callbacks_.stop();
}

}  // namespace hive::detail
