#include "client/rehearsal/dry_run.hpp"

#include <future>
#include <thread>
#include <utility>

#include "base/errc.hpp"
#include "client/durable/replayer.hpp"
#include "client/network/threads.hpp"
#include "client/session/app_attempt.hpp"

namespace hive::detail {
namespace {

using verdict = rehearsed_run::verdict;

/// Stands in for a node and a worker. The worker is draining and full, so that no step runs and no wait lingers.
class dry_link final : public durable::attempt_link {
 public:
  dry_link(v1::TaskAssignment assignment, std::vector<std::string>& log)
      : assignment_(std::move(assignment)), last_number_(assignment_.journal().last_number()), log_(log) {}

  /// Takes markers, which code needs in order to go on. Any other entry is new work, and so ends the replay.
  std::vector<v1::TaskResultItem> ask(std::vector<v1::TaskReport> reports) override {
    std::vector<v1::TaskResultItem> items(reports.size());
    for (std::size_t i = 0; i < reports.size(); ++i) {
      const v1::JournalRecord& record = reports[i].record();
      // A journal without digests has no flag for them, but no other step gets as far as its end.
      if (record.step().outcome() == v1::JournalEntry::OUTCOME_COMPLETED) {
        *items[i].mutable_journal()->mutable_entry() = close_marker(record);
      } else if (record.has_key()) {
        *items[i].mutable_status() = to_status(error{errc::failed_precondition, "this is a rehearsal", {}});
        items[i].mutable_advice()->set_action(v1::ReportAdvice::ACTION_STOP_ATTEMPT);
      }
      items[i].mutable_journal()->set_known_number(last_number_);
    }
    return items;
  }
  result<v1::GetJournalResponse> read(const v1::GetJournalRequest& /*request*/) override {
    return v1::GetJournalResponse{};
  }
  void log(std::string_view text) override {
    constexpr std::string_view prefix = "hive: ";
    log_.emplace_back(text.substr(prefix.size(), text.size() - prefix.size() - 1));  // without the newline
  }
  void retire_thread() override {
    while (true) std::this_thread::sleep_for(std::chrono::hours{24});  // the run is unchecked after the timeout
  }

  [[nodiscard]] const v1::TaskAssignment& assignment() const override { return assignment_; }
  [[nodiscard]] bool is_draining() const override { return true; }
  [[nodiscard]] bool is_full() const override { return true; }
  [[nodiscard]] bool is_over() const override { return false; }
  [[nodiscard]] std::stop_token stop_token() const override { return {}; }
  [[nodiscard]] bool may_know_stop() const override { return false; }
  [[nodiscard]] std::optional<std::uint32_t> cancel_pending_at() const override { return std::nullopt; }

 private:
  v1::JournalEntry close_marker(const v1::JournalRecord& record) {
    v1::JournalEntry entry;
    *entry.mutable_key() = record.key();
    entry.set_outcome(v1::JournalEntry::OUTCOME_COMPLETED);
    entry.set_number(++last_number_);
    entry.set_value(record.step().value());
    entry.set_is_inserted(record.is_inserted());
    entry.set_is_shielded(record.is_shielded());
    return entry;
  }

  // Only the workflow's own thread gets this far, so they need no lock.
  const v1::TaskAssignment assignment_;
  std::uint32_t last_number_;
  std::vector<std::string>& log_;
};

findings replay(const workflow_body& workflow, v1::TaskAssignment assignment) {
  findings found;
  durable::replayer journal{std::make_unique<dry_link>(std::move(assignment), found.messages), false};
  const app_attempt attempt{journal};
  v1::TaskReport ending;
  try {
    const handler_scope scope{attempt, handler_scope::kind::workflow};
    workflow(attempt);
  } catch (const durable::suspended&) {
    journal.amend(ending, /*has_stopped=*/false);
  }
  if (ending.has_parked()) {
    found.outcome = verdict::bug;
    found.messages.push_back(ending.parked().message());
    return found;
  }
  if (!journal.has_accepted_change()) found.messages.clear();  // other warnings say nothing about the new code
  // A worker judges skipped entries only at new work, which a waiting run has not reached.
  std::string skipped;
  for (const std::string& name : journal.passed_by()) skipped += (skipped.empty() ? "" : ", ") + name;
  if (!skipped.empty() && !ending.suspended().awaited().empty())
    found.messages.push_back("the code has changed: it waits, but has not asked for " + skipped +
                             "; unless it does so before any new work, the run is parked when it wakes");
  return found;
}

}  // namespace

findings dry_run(std::shared_ptr<const handler_body> workflow, v1::TaskAssignment assignment, duration timeout) {
  std::packaged_task<findings()> job{[body = std::move(workflow), run = std::move(assignment)]() mutable -> findings {
    const program_signals unblocked;
    try {
      return replay(std::get<workflow_body>(*body), std::move(run));
    } catch (const std::exception& thrown) {
      return {verdict::unchecked, {std::string{"the journal cannot be replayed: "} + thrown.what()}};
    }
  }};
  std::future<findings> found = job.get_future();
  std::thread thread = start_thread(std::move(job));
  if (found.wait_for(timeout) == std::future_status::ready) {
    thread.join();
    return found.get();
  }
  thread.detach();
  return {verdict::unchecked,
          {"the replay did not end within " + std::to_string(timeout.count()) +
           " ms; code outside steps may be blocking, or a loop with catch (...) may not rethrow"}};
}

}  // namespace hive::detail
