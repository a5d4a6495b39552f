#include <algorithm>
#include <future>
#include <iterator>
#include <limits>
#include <utility>

#include "client/calls/single_call.hpp"
#include "client/durable/replayer.hpp"
#include "client/network/forks.hpp"
#include "client/session/app_attempt.hpp"
#include "client/session/worker_session.hpp"

namespace hive {
namespace {

/// How much longer than its wait a poll may take.
constexpr milliseconds poll_allowance{1'000};

class session_link final : public durable::attempt_link {
 public:
  session_link(worker_session& session, const running_task_ptr& task)
      : session_(session), task_(*task), shared_(task) {}

  [[nodiscard]] const v1::TaskAssignment& assignment() const override { return task_.assignment; }
  std::vector<v1::TaskResultItem> ask(std::vector<v1::TaskReport> reports) override {
    refuse_forked_child();
    // The session looks through its whole queue for each message, so a long list would take quadratic time.
    constexpr std::ptrdiff_t queued_max = 200;
    std::vector<v1::TaskResultItem> items;
    for (auto next = std::move_iterator{reports.begin()}; next.base() != reports.end();) {
      const auto first = std::exchange(next, next + std::min(queued_max, reports.end() - next.base()));
      std::ranges::move(session_.ask(shared_.lock(), {first, next}), std::back_inserter(items));
    }
    return items;
  }
  result<v1::GetJournalResponse> read(const v1::GetJournalRequest& request) override {
    return session_.read_journal(request);
  }
  void log(std::string_view text) override {
    refuse_forked_child();
    session_.report_log(shared_.lock(), v1::TaskLogChunk::STREAM_STDERR, text);
  }
  void retire_thread() override { app_attempt{task_context{session_, shared_.lock()}}.retire_thread(); }
  [[nodiscard]] bool is_draining() const override { return session_.is_draining(); }
  [[nodiscard]] bool is_full() const override { return session_.is_full(); }
  [[nodiscard]] bool is_over() const override { return task_.cause != stop_cause::none; }
  [[nodiscard]] std::stop_token stop_token() const override { return task_.stop.get_token(); }
  [[nodiscard]] std::optional<std::uint32_t> cancel_pending_at() const override {
    const std::int64_t number = task_.cancel_pending_at;
    return number < 0 ? std::nullopt : std::optional{static_cast<std::uint32_t>(number)};
  }

 private:
  worker_session& session_;
  const running_task& task_;  // owns the replayer, and so this link
  std::weak_ptr<running_task> shared_;
};

}  // namespace

/// A worker of tasks declares the level too. Otherwise it would get neither the runs that it must park, nor a task that
/// has lost an attempt on a worker with a level. A command has no journal, and stays free to move to any worker.
std::uint32_t worker_session::journal_level() const {
  const bool runs_only_commands = !app_ && !any_handler_ && handlers_.size() == 1 && handlers_.contains("process");
  return runs_only_commands ? 0 : durable::journal_level;
}

durable::replayer& worker_session::open_journal(const running_task_ptr& task) {
  task->journal_owner =
      std::make_shared<durable::replayer>(std::make_unique<session_link>(*this, task), app_ && app_->replays_always);
  task->journal = task->journal_owner.get();
  return *task->journal_owner;
}

std::vector<v1::TaskResultItem> worker_session::ask(const running_task_ptr& task, std::vector<v1::TaskReport> reports) {
  const auto answers = std::make_shared<std::vector<std::optional<v1::TaskResultItem>>>(reports.size());
  const auto left = std::make_shared<std::size_t>(reports.size());
  lock_type lock(mutex_);
  for (std::size_t i = 0; i < reports.size() && !task->is_dropped && !task->is_ended; ++i) {
    reports[i].set_task_id(task->assignment.task_id());
    reports[i].set_attempt(task->assignment.attempt());
    queue_report(lock, std::move(reports[i]), task, false);
    reports_.back()->answered = [answers, left, i](const v1::TaskResultItem& item) {
      (*answers)[i] = item;
      --*left;
    };
  }
  lock.unlock();
  send_reports();
  lock.lock();
  settled_.wait(lock, [&] { return *left == 0 || task->cause != stop_cause::none || task->is_ended || is_stopping_; });
  v1::TaskResultItem over;
  *over.mutable_status() = to_status(error{errc::failed_precondition, "the attempt is over", {}});
  over.mutable_advice()->set_action(v1::ReportAdvice::ACTION_STOP_ATTEMPT);
  std::vector<v1::TaskResultItem> items;
  items.reserve(answers->size());
  for (auto& answer : *answers) items.push_back(std::move(answer).value_or(over));
  return items;
}

result<v1::GetJournalResponse> worker_session::read_journal(const v1::GetJournalRequest& request) {
  const auto timeout = request.wait_ms() == 0 ? milliseconds{0} : milliseconds{request.wait_ms()} + poll_allowance;
  return hive::ask(*calls_, request, repeat::always, timeout).get();
}

bool worker_session::is_draining() const {
  const std::lock_guard lock(mutex_);
  return is_drain_requested_ || is_drained_ || is_paused_;
}

bool worker_session::is_full() const {
  const std::lock_guard lock(mutex_);
  return waiting_.is_full();
}

/// The node answers the empty record if the function is to undo its work, and refuses it if the attempt is over.
bool worker_session::check_cancel(lock_type& lock, const running_task_ptr& task, stop_cause why) {
  if (task->is_ended || (task->journal == nullptr && !durable::has_history(task->assignment.journal()))) return false;
  auto body = make_report(*task);
  body.mutable_record()->set_known_number(std::numeric_limits<std::uint32_t>::max());
  queue_report(lock, std::move(body), task, false);
  reports_.back()->answered = [this, task, why](const v1::TaskResultItem& item) {
    if (static_cast<errc>(item.status().code()) != errc::none) return ask_to_stop(task, why);
    if (!item.journal().is_cancel_pending()) return;
    const std::uint32_t number = item.journal().last_number();
    task->cancel_pending_at = number;
    link_->shared().background().after(milliseconds{0}, [task, number] {
      if (durable::replayer* journal = task->journal) journal->note_cancel(number);
    });
  };
  return true;
}

}  // namespace hive
