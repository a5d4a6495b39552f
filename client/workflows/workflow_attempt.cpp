#include "client/workflows/workflow_attempt.hpp"

#include <algorithm>

#include <spdlog/logger.h>

#include "base/utf8.hpp"
#include "client/session/worker_session.hpp"
#include "client/workflows/step_try.hpp"
#include "config/logging.hpp"

namespace hive {
namespace {

final_state state_of_entry(const v1::JournalEntry& entry) {
  const bool is_canceled =
      entry.child_state() == v1::TASK_STATE_CANCELED || entry.outcome() == v1::JournalEntry::OUTCOME_WITHDRAWN;
  return is_canceled ? final_state::canceled : final_state::failed;
}

}  // namespace

entry_failed::entry_failed(const std::string& message, const v1::JournalEntry& entry)
    : failure(message, entry.error().type(), state_of_entry(entry)),
      entry_(durable::entry_key::of(entry.key()).text()),
      number_(entry.number()) {}

namespace detail {

std::string run_workflow(const app_attempt& attempt, const workflow_attempt::body_function& body, bool is_backwards) {
  if (attempt.rehearsed() != nullptr) return workflow_attempt{*attempt.rehearsed(), nullptr}.run(body, is_backwards);
  durable::replayer& journal = attempt.session()->open_journal(attempt.task());
  try {
    return workflow_attempt{journal, std::make_shared<const app_attempt>(attempt)}.run(body, is_backwards);
  } catch (const durable::suspended&) {
    if (const auto bug = journal.bug()) {
      const v1::TaskAssignment& run = journal.assignment();
      config::logger("worker")->warn("a workflow has met a bug task={} type={} attempt={}: {}",
                                     to_string(task_id{run.task_id()}), run.spec().type(), run.attempt(), *bug);
    }
    throw;
  }
}

std::string workflow_attempt::run(const body_function& body, bool is_backwards) {
  journal.set_argument_order(is_backwards);
  context calls{*this};
  try {
    std::string result = body(calls, journal.assignment().spec().payload());
    close("returns");
    journal.warn_of_dropped_signals();
    return result;
  } catch (const failure& thrown) {
    end_by(thrown);
  } catch (...) {
    note_bug();  // does nothing after a suspension, because that has fixed the ending
    throw durable::suspended{};
  }
}

void workflow_attempt::close(const std::string& act) {
  const v1::JournalEntry* const failed = journal.close_calls(0, durable::replayer::closing::function, false);
  if (failed != nullptr && failed->outcome() == v1::JournalEntry::OUTCOME_CANCELED)
    journal.warn("the cancel has reached only a child that nobody was awaiting, so the workflow has run no cleanup");
  checked(failed);
  journal.check_return(act);
}

void workflow_attempt::end_by(const failure& thrown) {
  journal.close_calls(0, durable::replayer::closing::function, /*has_failed=*/true);
  if (dynamic_cast<const run_canceled*>(&thrown) != nullptr && journal.has_met_cancel()) journal.end_by_cancel();
  const auto* const recorded = dynamic_cast<const entry_failed*>(&thrown);
  const task_failure told = failure_of(std::current_exception());
  journal.end_by_failure(told.message, told.error_type, recorded == nullptr ? 0 : recorded->number());
}

void workflow_attempt::note_bug() {
  const task_failure thrown = failure_of(std::current_exception());
  v1::JournalParking bug;
  bug.set_message(as_utf8(thrown.message));
  bug.mutable_error()->set_type(as_utf8(thrown.error_type));
  bug.set_is_retryable(thrown.is_retryable);
  journal.note_bug(std::move(bug));
}

bool workflow_attempt::admits_caller() {
  if (journal.admits_caller()) return true;
  // On any other thread, and in a destructor, an exception would end the process.
  if (is_in_step() && std::uncaught_exceptions() == 0) throw durable::suspended{};
  return false;
}

const v1::JournalEntry* workflow_attempt::checked(const v1::JournalEntry* entry) const {
  if (entry == nullptr) return nullptr;
  const v1::JournalKey::Kind kind = entry->key().kind();
  if (entry->outcome() == v1::JournalEntry::OUTCOME_CANCELED) throw run_canceled{};
  if (entry->outcome() == v1::JournalEntry::OUTCOME_WITHDRAWN) {
    if (!entry->is_persistent() || journal.has_withdrawn(*entry))
      throw call_withdrawn{"the workflow has canceled " + durable::describe_entry(*entry), *entry};
  } else if (kind == v1::JournalKey::KIND_TIMEOUT) {
    throw signal_timeout{"no signal '" + entry->key().name() + "' came in time", *entry};
  } else if (entry->outcome() != v1::JournalEntry::OUTCOME_FAILED) {
    return entry;
  }
  const std::string child = entry->child_task_id() == 0 ? "" : " (" + to_string(task_id{entry->child_task_id()}) + ")";
  const char* const verb = state_of_entry(*entry) == final_state::canceled ? " was canceled" : " failed";
  const std::string message =
      durable::describe_entry(*entry) + child + verb + (entry->message().empty() ? "" : ": ") + entry->message();
  if (kind == v1::JournalKey::KIND_STEP) throw step_failed{message, *entry};
  throw child_failed{message, *entry};
}

const v1::JournalEntry* workflow_attempt::run_step(const bound_step& step, std::optional<std::uint32_t> undo_after) {
  const auto run_try = [&](const std::stop_token& stop, std::weak_ptr<void>& abandoned) {
    return try_step(step, journal.step_key(), worker, stop, abandoned);
  };
  return checked(call_or<const v1::JournalEntry*>(nullptr, [&] {
    return &journal.run_step({step.name, step.arguments, run_try, retry_of(step), undo_after});
  }));
}

void workflow_attempt::refuse_equal_wait(const call_site& site, const std::string& act) {
  if (!admits_caller()) return;
  // The function counts, because a helper's statements run while that of its caller is unfinished.
  site.wait = std::make_shared<const std::string>(std::string{site.file} + '\0' + site.function + '\0' + act);
  std::erase_if(waits_in_statements_, [](const auto& one) { return one.expired(); });
  if (std::ranges::none_of(waits_in_statements_, [&](const auto& one) { return *one.lock() == *site.wait; }))
    return waits_in_statements_.push_back(site.wait);
  journal.park(as_utf8("a statement in " + std::string{site.file} + " " + act +
                       " twice, in an order that depends on the compiler; use separate statements or names"));
}

}  // namespace detail
}  // namespace hive
