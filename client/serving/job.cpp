#include "client/job.hpp"

#include "client/serving/handler_call.hpp"
#include "client/session/app_attempt.hpp"
#include "client/session/worker_session.hpp"

namespace hive {

std::string job::id() const { return to_string(task_id{attempt_->task()->assignment.task_id()}); }
std::uint32_t job::attempt() const { return attempt_->task()->assignment.attempt(); }
std::string job::step_key() const { return id(); }
std::optional<std::chrono::steady_clock::time_point> job::deadline() const { return attempt_->task()->deadline(); }

std::optional<resource_share> job::resource(std::string_view name) const {
  for (const v1::ResourceShare& share : attempt_->task()->assignment.grant().shares()) {
    if (share.name() == name) return {{decode<double>(share.amount()), {share.items().begin(), share.items().end()}}};
  }
  return std::nullopt;
}

void job::progress(double fraction, std::string message) const {
  if (const auto session = attempt_->session())
    session->report_progress(attempt_->task(), fraction, std::move(message));
}

void job::log(std::string_view line) const {
  if (const auto session = attempt_->session())
    session->report_log(attempt_->task(), v1::TaskLogChunk::STREAM_STDOUT, std::string{line} + "\n");
}

bool job::is_canceled() const {
  running_task& running = *attempt_->task();
  if (!running.stop.stop_requested()) return false;
  running.may_know_stop = true;
  return true;
}

std::stop_token job::stop_token() const {
  attempt_->task()->may_know_stop = true;
  return attempt_->task()->stop.get_token();
}

namespace detail {

/// What the copies of a reply share.
class untyped_reply::state {
 public:
  explicit state(app_attempt running) : attempt_(std::move(running)) {}
  ~state() { end(task_failure{"the handler dropped its reply without an answer", /*is_retryable=*/true, {}, {}}); }
  state(const state&) = delete;
  state& operator=(const state&) = delete;

  void end(task_outcome outcome) const {
    if (const auto session = attempt_.session()) session->complete(attempt_.task(), std::move(outcome));
  }

 private:
  const app_attempt attempt_;
};

untyped_reply::untyped_reply(const app_attempt& attempt) : state_(std::make_shared<const state>(attempt)) {}

const untyped_reply::state& untyped_reply::checked() const {
  if (!state_) throw_call_error({errc::failed_precondition, "this reply has been moved from", {}});
  return *state_;
}

void untyped_reply::fail(const std::string& message) const { fail(std::make_exception_ptr(failure{message})); }

void untyped_reply::fail(const std::exception_ptr& thrown) const {
  if (!thrown) throw_call_error({errc::invalid_argument, "must not be null", "thrown"});
  checked().end(failure_of(thrown));
}

void untyped_reply::retry(const std::string& message, duration retry_after) const {
  fail(std::make_exception_ptr(retry_later{message, retry_after}));
}

void untyped_reply::give_back(const std::string& why) const { checked().end(task_returned{why}); }

void untyped_reply::send_encoded(const std::function<std::string()>& encoder) const {
  const state& shared = checked();
  try {
    shared.end(output_of(encoder()));
  } catch (...) {
    shared.end(failure_of(std::current_exception()));
  }
}

}  // namespace detail
}  // namespace hive
