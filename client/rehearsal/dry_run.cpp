#include "client/rehearsal/dry_run.hpp"

#include <algorithm>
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

/// How many waits a rehearsal passes in search of the code that takes a stored signal.
constexpr int waits_ahead_max = 8;
/// How many new steps it passes in search of the wait for the signal that would wake a run.
constexpr int steps_ahead_max = 100;

/// Stands in for a node and a worker. The worker is draining and full, so that no step runs and no wait lingers.
class dry_link final : public durable::attempt_link {
 public:
  /// Before it drains, it completes `steps` new steps with null as they are opened. The journal must then have no open
  /// step, because that would run.
  dry_link(v1::TaskAssignment assignment, std::vector<std::string>& log, int steps = 0)
      : assignment_(std::move(assignment)),
        last_number_(assignment_.journal().last_number()),
        log_(log),
        steps_left_(steps) {}

  /// Takes markers, waits, calls and withdrawals, so that the code gets to its next wait. Anything else ends the
  /// replay.
  std::vector<v1::TaskResultItem> ask(std::vector<v1::TaskReport> reports) override {
    std::vector<v1::TaskResultItem> items(reports.size());
    for (std::size_t i = 0; i < reports.size(); ++i) {
      const v1::JournalRecord& record = reports[i].record();
      // A journal without digests has no flag for them, but no step with code gets as far as its end.
      if (record.step().outcome() == v1::JournalEntry::OUTCOME_COMPLETED || record.has_open() || record.has_send()) {
        *items[i].mutable_journal()->mutable_entry() = close_step(record);
      } else if (record.has_wait() || record.has_call() || record.has_withdraw()) {
        items[i].mutable_journal()->mutable_entry()->set_is_withdrawing(record.has_withdraw());
        *items[i].mutable_journal()->mutable_entry()->mutable_key() = record.key();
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
  [[nodiscard]] bool is_draining() const override { return steps_left_ <= 0; }
  [[nodiscard]] bool is_full() const override { return true; }
  [[nodiscard]] bool is_over() const override { return false; }
  [[nodiscard]] std::stop_token stop_token() const override { return {}; }
  [[nodiscard]] std::optional<std::uint32_t> cancel_pending_at() const override { return std::nullopt; }

 private:
  v1::JournalEntry close_step(const v1::JournalRecord& record) {
    if (!record.is_marker()) --steps_left_;
    v1::JournalEntry entry;
    *entry.mutable_key() = record.key();
    entry.set_outcome(v1::JournalEntry::OUTCOME_COMPLETED);
    entry.set_number(++last_number_);
    entry.set_value(record.has_step() ? record.step().value() : "null");
    entry.set_is_inserted(record.is_inserted());
    entry.set_is_shielded(record.is_shielded());
    return entry;
  }

  // Only the workflow's own thread gets this far, so they need no lock.
  const v1::TaskAssignment assignment_;
  std::uint32_t last_number_;
  std::vector<std::string>& log_;
  int steps_left_;
};

/// Returns how the attempt would end; an empty report if the function returns.
v1::TaskReport play(const workflow_body& workflow, durable::replayer& journal) {
  const app_attempt attempt{journal};
  v1::TaskReport ending;
  try {
    const handler_scope scope{attempt, handler_scope::kind::workflow};
    workflow(attempt);
  } catch (const durable::suspended&) {
    journal.amend(ending);
  }
  return ending;
}

/// Ends the sleep that the code waits for, or sends it its signal without a value, and so on, to find a stored signal
/// that the code behind those waits would reject.
std::optional<std::string> look_ahead(const workflow_body& workflow, v1::TaskAssignment run, v1::TaskReport ending) {
  v1::JournalPage& page = *run.mutable_journal();
  for (int waits = 0; waits < waits_ahead_max && !ending.suspended().awaited().empty(); ++waits) {
    const v1::JournalKey next = ending.suspended().awaited(0);
    if (next.kind() != v1::JournalKey::KIND_SLEEP && next.kind() != v1::JournalKey::KIND_SIGNAL) break;
    v1::JournalEntry& invented = *page.add_entries();
    *invented.mutable_key() = next;
    invented.set_outcome(v1::JournalEntry::OUTCOME_COMPLETED);
    invented.set_value("null");
    invented.set_number(page.last_number() + 1);
    page.set_last_number(invented.number());
    std::vector<std::string> log;
    durable::replayer journal{std::make_unique<dry_link>(run, log), false};
    ending = play(workflow, journal);
    const auto rejected = durable::entry_key::of(ending.journal().rejected_signal());
    if (ending.journal().has_rejected_signal() && rejected != durable::entry_key::of(next))
      return "the stored signal '" + rejected.text() + "' would be rejected: " + ending.parked().message();
    if (auto misfit = journal.find_misfit()) return misfit;
  }
  return std::nullopt;
}

bool has_reached_step(const v1::TaskReport& ending) {
  return ending.has_suspended() && ending.suspended().awaited().empty();
}

/// Checks that the code still waits for one of the signals that would wake the run, if need be behind new steps.
void check_wakeup(const workflow_body& workflow, const stored_run& run, v1::TaskReport ending, findings& found) {
  const auto is_open_step = [](const v1::JournalEntry& one) {
    return one.key().kind() == v1::JournalKey::KIND_STEP && one.number() == 0;
  };
  if (has_reached_step(ending) && std::ranges::none_of(run.assignment.journal().entries(), is_open_step)) {
    std::vector<std::string> log;
    durable::replayer journal{std::make_unique<dry_link>(run.assignment, log, steps_ahead_max), false};
    ending = play(workflow, journal);
  }
  using durable::entry_key;
  const auto& awaited = ending.suspended().awaited();
  if (std::ranges::find_first_of(awaited, run.awaited_signals, {}, entry_key::of, entry_key::of) != awaited.end())
    return;
  const bool is_unknown = has_reached_step(ending) || ending.has_parked();  // as when null does not fit a step's result
  if (is_unknown && found.messages.empty()) found.outcome = verdict::unchecked;
  found.messages.push_back("the code has changed: the run sleeps until the signal '" +
                           run.awaited_signals.front().name() + "' comes, but " +
                           (is_unknown ? "only the result of a new step can show whether the code still waits for that"
                                       : "the code does not wait for that here") +
                           "; restore the code, or guard the change with changed()");
}

findings replay(const workflow_body& workflow, const stored_run& run) {
  findings found;
  durable::replayer journal{std::make_unique<dry_link>(run.assignment, found.messages), false};
  const v1::TaskReport ending = play(workflow, journal);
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
  if (!run.awaited_signals.empty()) check_wakeup(workflow, run, ending, found);
  auto misfit = journal.find_misfit();
  if (!misfit && run.has_untaken_signals) misfit = look_ahead(workflow, run.assignment, ending);
  if (!misfit) return found;
  found.outcome = verdict::warning;
  found.messages.push_back(*std::move(misfit));
  return found;
}

}  // namespace

findings dry_run(std::shared_ptr<const handler_body> workflow, stored_run run, duration timeout) {
  std::packaged_task<findings()> job{[body = std::move(workflow), stored = std::move(run)]() -> findings {
    const program_signals unblocked;
    try {
      return replay(std::get<workflow_body>(*body), stored);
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
