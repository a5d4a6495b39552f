#include "migration/held_work.hpp"

#include <algorithm>
#include <string>

#include "base/plan_flags.hpp"
#include "base/wall_clock.hpp"
#include "core/records/conversion_notice.hpp"
#include "core/records/definition_rows.hpp"
#include "core/records/record_reader.hpp"
#include "core/schedules/scheduled_call.hpp"
#include "core/tables/scans.hpp"
#include "core/tasks/task_rows.hpp"
#include "core/validation/text_rules.hpp"
#include "migration/old_plans.hpp"

namespace hive::migration {
namespace {

using core::table;

const std::string what_changed =
    "was stored before release 2.0, whose rules could give another result. Check its file against "
    "docs/upgrade/2.0.md";

/// Adds a sentence to the notice of `hivectl status`, once.
void tell_operator(workspace& work, std::string_view sentence) {
  const std::string text = core::read_conversion_notice(work.tables()).text;
  if (text.contains(sentence)) return;
  core::put_conversion_notice(work.tables(),
                              {wall_clock_ms(), text + (text.empty() ? "" : " ") + std::string{sentence}});
}

v1::Label old_label() {
  v1::Label label;
  label.set_key(std::string{old_label_key});
  label.set_value(std::string{old_label_value});
  return label;
}

/// Adds it to a v1::TaskSpec or a v1::PlanDocument, even beyond the limit of labels.
void add_old_label(auto& owner) {
  auto& labels = *owner.mutable_labels();
  const v1::Label label = old_label();
  if (const auto own = std::ranges::find(labels, label.key(), &v1::Label::key); own != labels.end()) labels.erase(own);
  *labels.Add() = label;
  std::sort(labels.pointer_begin(), labels.pointer_end(),
            [](const v1::Label* left, const v1::Label* right) { return left->key() < right->key(); });
}

void apply_or_throw(workspace& work, v1::Command command) {
  const v1::Outcome outcome = work.apply(std::move(command));
  if (!is_ok(outcome.status())) throw core::table_error{errc::internal, outcome.status().message()};
}

void hold_old_label(workspace& work) {
  v1::Command command;
  v1::HoldTasks& hold = *command.mutable_hold_tasks();
  hold.set_name(core::label_hold(old_label()));
  hold.set_is_held(true);
  const std::string message = "This plan " + what_changed +
                              ". If it or a definition that it uses needs a change, run hivectl plan cancel --all, and "
                              "submit it again. Let all other such plans continue with hivectl hold release " +
                              hold.name();
  hold.set_message(std::string{core::cut_text(message, work.rules().limits().reason_text_bytes_max)});
  apply_or_throw(work, std::move(command));
  tell_operator(work, "The upgrade holds old plans: see hivectl hold list.");
}

/// The head of a definition has the size and the refusal of each version.
void update_head(core::table_transaction& tables, const v1::StoredDefinition& stored) {
  auto head = core::read_definition_head(tables, stored.definition().name());
  if (!head) return;
  for (v1::DefinitionHead::Version& one : *head->mutable_versions()) {
    if (one.definition().version() != stored.definition().version()) continue;
    one.set_bytes(stored.ByteSizeLong());
    one.mutable_definition()->set_refusal(stored.definition().refusal());
  }
  if (head->newest().version() == stored.definition().version())
    head->mutable_newest()->set_refusal(stored.definition().refusal());
  tables.put(table::definition, stored.definition().name(), head->SerializeAsString());
}

void pause_schedule(workspace& work, const v1::Schedule& schedule) {
  v1::Command command;
  v1::PauseSchedule& pause = *command.mutable_pause_schedule();
  pause.set_name(schedule.spec().name());
  pause.set_is_paused(true);
  const v1::ScheduleStatus& status = schedule.status();
  std::string text = status.is_paused() ? "It was already paused before the upgrade. " : "";
  text += "Its plan " + what_changed +
          ", and store it again with hivectl schedule update --plan, or with hivectl plan define for a definition.";
  if (!status.is_paused()) text += " Then run hivectl schedule resume.";
  if (status.waiting_size() != 0)
    text += " Backfill the " + std::to_string(status.waiting_size()) + " waiting runs that were skipped.";
  if (!status.pause_text().empty()) text += " The earlier reason: " + status.pause_text();
  pause.set_message(text);
  apply_or_throw(work, std::move(command));
  tell_operator(work, "The upgrade has paused old schedules: see hivectl schedule list.");
}

}  // namespace

position refuse_old_definitions(workspace& work) {
  return work.walk(table::definition_version, [&](const std::string& at, const std::string& row) {
    auto stored = core::parse_row<v1::StoredDefinition>(table::definition_version, row);
    if (!could_differ_if_stored_again(stored.create_plan())) return;
    add_old_label(*stored.mutable_document());
    stored.mutable_definition()->set_refusal("version " + std::to_string(stored.definition().version()) +
                                             " of the definition " + core::in_quotes(stored.definition().name()) + " " +
                                             what_changed +
                                             ", and apply it again. Update whatever names this version by its number");
    work.row_context().tables.put(table::definition_version, at, stored.SerializeAsString());
    update_head(work.tables(), stored);
    work.tables().put(table::meta, core::refused_definitions_key, {});
    tell_operator(work, "The upgrade has refused old definitions: see hivectl plan definitions.");
  });
}

position pause_old_schedules(workspace& work) {
  return work.walk(table::schedule_work, [&](const std::string& at, const std::string& row) {
    auto scheduled = core::parse_row<v1::ScheduledWork>(table::schedule_work, row);
    const auto schedule = core::views::read_record<v1::Schedule>(work.tables(), table::schedule, at);
    if (!schedule) return;
    const bool could_differ = schedule_could_differ(scheduled);
    if (could_differ || core::find_schedule_refusal(work.tables(), scheduled, work.settings().limits))
      pause_schedule(work, *schedule);
    if (!could_differ_if_stored_again(scheduled.create_plan())) return;
    add_old_label(*scheduled.mutable_plan());
    // A trigger or a backfill starts runs even while the schedule is paused.
    if (could_differ) {
      add_old_label(*scheduled.mutable_create_plan()->mutable_begin()->mutable_parent_spec());
      hold_old_label(work);
    }
    work.row_context().tables.put(table::schedule_work, at, scheduled.SerializeAsString());
  });
}

position hold_old_plans(workspace& work) {
  core::context& on = work.row_context();
  return work.walk(table::plan, [&](const std::string& at, const std::string& row) {
    const task_id id{core::read_u64(at, 0)};
    auto plan = core::parse_row<v1::PlanSpec>(table::plan, row);
    if (!plan_could_differ(on.tables, id.value, plan)) return;
    if (plan.has_staged_parent()) {
      add_old_label(*plan.mutable_staged_parent());
      on.tables.put(table::plan, at, plan.SerializeAsString());
    } else if (auto parent = core::views::read_spec(on.tables, id.value)) {
      add_old_label(*parent);
      core::replace_spec(on, id, *parent);
    }
    hold_old_label(work);
  });
}

}  // namespace hive::migration
