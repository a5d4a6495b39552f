#include "core/journal/journal.hpp"

#include "core/journal/signals.hpp"

namespace hive::core {
namespace {

v1::Outcome refuse_journals() { return refuse(errc::invalid_argument, "journals are not available yet"); }

}  // namespace

v1::Outcome apply_journal_report(context&, const v1::Command&) { return refuse_journals(); }
v1::Outcome apply_signal_task(context&, const v1::SignalTaskRequest&) { return refuse_journals(); }
v1::Outcome apply_approve_task(context&, const v1::ApproveTaskRequest&) { return refuse_journals(); }
v1::Outcome apply_rerun_task(context&, const v1::RerunTaskRequest&) { return refuse_journals(); }
void on_journal_timer(context&, timer_kind, task_id, std::string_view) {}
void assign_journal(context&, task_id, v1::TaskStatus&, v1::TaskAssignment&) {}
void renew_journal(context&, task_id, v1::TaskStatus&) {}
bool begin_undo(context&, task_id, v1::TaskStatus&, const ending&, std::int64_t) { return false; }
bool undo_step(context&, plan_record&, v1::TaskStatus&) { return false; }
bool undo_item(context&, task_id, v1::TaskStatus&, const v1::Array&) { return false; }
bool admit_function(context&, task_id, v1::TaskStatus&) { return true; }
std::optional<v1::JournalEntry> find_signal(const context&, task_id, const v1::TaskStatus&, std::string_view,
                                            std::uint32_t) {
  return std::nullopt;
}
std::optional<v1::JournalEntry> take_signal(context&, task_id, std::string_view) { return std::nullopt; }

}  // namespace hive::core
