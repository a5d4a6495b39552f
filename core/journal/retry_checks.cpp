// Whether a client's retry can continue a journal.
#include <optional>
#include <string>
#include <utility>

#include "core/journal/journal.hpp"
#include "core/records/retry_scope.hpp"
#include "core/scope/array_rows.hpp"

namespace hive::core {
namespace {

error retry_refusal(std::string why) { return {errc::failed_precondition, std::move(why), {}}; }

std::string rerun_advice(task_id id, const v1::TaskStatus& status, const std::string& from) {
  if (status.run().is_structured() && status.plan_id() != 0) return "use hivectl plan rerun instead";
  if (is_item(status)) return "submit the item again instead";
  return "use hivectl task rerun " + to_string(id) + " --from " + from + " instead";
}

/// The first step about a child that a retry would replace, if the function has recorded work after it.
std::optional<sent_step> find_send_in_use(const retry_scope& scope) {
  std::optional<sent_step> found;
  scan_sends(scope.tables, scope.journal, {}, [&](const sent_step& sent) {
    if (sent.number > scope.worked_after_number) return true;
    const auto call = read_entry(scope.tables, scope.journal, sent.call);
    if (call && scope.removes(*call)) found = sent;
    return !found;
  });
  return found;
}

/// Names the first entry that the function asked for after this failure, if it is within a page's worth of entries.
std::string name_later_work(const retry_scope& scope, std::uint32_t failed_number) {
  std::string name;
  std::uint64_t bytes = 0;
  scan_closed(scope.tables, scope.journal, failed_number, [&](const closed_entry& closed) {
    const v1::JournalEntry entry = require_entry(scope.tables, scope.journal, closed.key);
    if (entry.position() >= failed_number) name = " with " + describe_key(closed.key);
    bytes += entry_overhead_bytes + size_of(entry);
    return name.empty() && bytes < journal_page_bytes;
  });
  return name;
}

error undone_refusal(task_id id, const v1::TaskStatus& status) {
  return retry_refusal("the function went on after it failed or was canceled, and may have undone earlier steps: " +
                       rerun_advice(id, status, "NAME"));
}

std::optional<error> check_workflow_retry(const context& on, task_id id, const v1::TaskStatus& status,
                                          bool keeps_later_work) {
  retry_scope scope = retry_scope::of(on.tables, id.value, status);
  if (scope.stop && !scope.stop->has_cleanup_left) return undone_refusal(id, status);
  if (scope.stop && keeps_later_work)
    return retry_refusal(
        "the workflow was canceled or timed out: retry without --keep-later-work to repeat its cleanup");
  if (!scope.stop && may_have_undone(status.journal())) {
    scope.failed_number = status.journal().failed_number();
    if (!keeps_later_work) {
      return retry_refusal("the function went on" + name_later_work(scope, scope.failed_number) +
                           " after it failed, and may have undone earlier steps: if that was the work of other "
                           "branches, retry with --keep-later-work; otherwise " +
                           rerun_advice(id, status, "NAME"));
    }
  }
  if (const auto call = scope.find_half_done_call()) {
    return retry_refusal("a retry would replace the child of " + describe_key(call->key()) +
                         ", and could repeat work that it has completed: retry " +
                         to_string(task_id{call->child_task_id()}) + " alone" +
                         (scope.stop ? "" : ", or " + rerun_advice(id, status, "call:" + counted_name(call->key()))));
  }
  // A workflow would take the later entries for changed code, and could never continue.
  const auto sent = find_send_in_use(scope);
  if (!sent) return std::nullopt;
  return retry_refusal("a retry would replace the child of " + describe_key(sent->call) +
                       ", but the function went on after " + describe_key(sent->step) + ": " +
                       rerun_advice(id, status, "step:" + counted_name(sent->step)));
}

}  // namespace

std::optional<error> check_journal_retry(const context& on, task_id id, const v1::TaskStatus& status,
                                         bool keeps_later_work) {
  if (status.run().is_structured()) return check_workflow_retry(on, id, status, keeps_later_work);
  // An item starts over instead.
  return may_have_undone(status.journal()) && !is_item(status) ? std::optional{undone_refusal(id, status)}
                                                               : std::nullopt;
}

}  // namespace hive::core
