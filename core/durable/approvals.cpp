#include <string>
#include <utility>
#include <vector>

#include "base/json_scanner.hpp"
#include "base/time_text.hpp"
#include "core/durable/durable_rules.hpp"
#include "core/durable/entry_names.hpp"
#include "core/durable/questions.hpp"
#include "core/journal/journal_rows.hpp"
#include "core/tasks/task_rows.hpp"
#include "core/validation/approvers.hpp"
#include "core/validation/text_rules.hpp"

namespace hive::core {
namespace {

std::optional<error> check_approval(const context& on, const v1::ApproveTaskRequest& command) {
  for (const result<void>& checked :
       {check_text(command.answered_as(), answered_as_bytes_max, "answered_as"),
        check_text(command.message(), on.state.limits.reason_text_bytes_max, "message")}) {
    if (!checked) return checked.failure();
  }
  if (auto failure = check_entry_value(on, command.data(), "data")) return failure;
  if (command.data().empty()) return std::nullopt;
  const auto checked = check_json(command.data());
  return checked ? std::nullopt : std::optional{invalid("data", checked.failure().message)};
}

/// NAME#COUNT of a question's id, and any other text as it is.
std::string_view without_attempt(std::string_view text) { return text.substr(0, text.find('@', text.find('#'))); }

/// The open approval that `text` means.
result<v1::JournalKey> find_approval(const open_journal& journal, const std::string& text) {
  constexpr std::size_t named_max = 10;
  const std::string_view counted = without_attempt(text);
  const auto id_of = [&](const v1::JournalKey& one) { return question_id(journal.require(one)); };
  auto wanted = parse_counted_name(counted);
  if (!wanted) return invalid("name", "must be NAME or NAME#COUNT, or the id of a question");
  wanted->set_kind(v1::JournalKey::KIND_APPROVAL);
  std::vector<v1::JournalKey> open;
  scan_index(journal.on.tables, journal.name(), journal_part::open, pack_key(*wanted),
             [&](std::string_view at, std::string_view) {
               v1::JournalKey one = unpack_key(at);
               if (one.kind() != wanted->kind() || (!text.empty() && one.name() != wanted->name())) return false;
               if (wanted->count() != 0 && one.count() != wanted->count()) return false;
               if (counted != text && id_of(one) != text) return false;
               open.push_back(std::move(one));
               return open.size() < named_max;
             });
  if (open.size() == 1) return open.front();
  if (const auto closed = open.empty() && counted != text ? journal.find(*wanted) : std::nullopt;
      closed && id_of(*wanted) == text) {
    const bool is_answered = closed->outcome() == v1::JournalEntry::OUTCOME_COMPLETED;
    return error{errc::failed_precondition,
                 "the approval " + in_quotes(text) + " is not open: it has " +
                     (is_answered ? "been answered" : "ended without an answer"),
                 {}};
  }
  if (open.empty()) {
    return error{errc::failed_precondition,
                 text.empty() ? "the task is not waiting for an approval"
                              : "the approval " + in_quotes(text) +
                                    " is not open: it has been answered, has timed out, or has not been asked for yet",
                 {}};
  }
  std::string names;
  for (const v1::JournalKey& one : open) names += (names.empty() ? "" : ", ") + id_of(one);
  return invalid_field("name", "several approvals are open: " + names + "; name one");
}

/// The value that the function gets. The caller's data goes into it unchanged.
std::string answer_json(const context& on, const v1::ApproveTaskRequest& command) {
  std::string json = command.is_rejected() ? R"({"approved":false)" : R"({"approved":true)";
  const auto add = [&json](const char* name, std::string_view text) {
    json += std::string{",\""} + name + "\":";
    append_json_string(text, json);
  };
  add("at", format_time(on.now));
  add("by", on.by);
  add("message", command.message());
  if (!command.answered_as().empty()) add("answered_as", command.answered_as());
  return json + R"(,"data":)" + (command.data().empty() ? "null" : command.data()) + "}";
}

/// Empty unless `text` could also mean an earlier question than this open one.
std::string warn_of_ambiguity(const open_journal& journal, const v1::JournalEntry& approval, const std::string& text) {
  if (without_attempt(text) != text) return {};
  if (!may_mean_earlier_question(journal, approval.key(), parse_counted_name(text).value())) return {};
  return (text.empty() ? "an answer without a name" : in_quotes(text)) +
         " could also mean an earlier question of this task; answer with the question's id, here " +
         in_quotes(question_id(approval));
}

}  // namespace

v1::Outcome apply_approve_task(context& on, const v1::ApproveTaskRequest& command) {
  if (const auto failure = check_approval(on, command)) return refuse(*failure);
  const task_id id{command.task_id()};
  auto status = load_visible_status(on, id);
  if (!status) return refuse(no_such_task(id));
  if (is_final(status->state()))
    return refuse(errc::failed_precondition, "the task is " + to_string(status->state()) + " and takes no answers");
  if (status->is_plan_parent())
    return refuse(errc::failed_precondition, "the task is a plan: answer its steps with hivectl plan approve");
  const open_journal journal{on, id, *status};
  const result<v1::JournalKey> name = find_approval(journal, command.name());
  if (!name) return refuse(name.failure());
  const v1::JournalEntry before = journal.require(*name);
  if (const auto refused = check_approver(before.approvers(), on.by, *on.caller)) return refuse(*refused);
  if (const auto full = check_journal_room(*status, 0, command.data().size())) return refuse(*full);
  const std::string ambiguity = warn_of_ambiguity(journal, before, command.name());
  if (!ambiguity.empty() && status->run().is_guarded()) return refuse(errc::failed_precondition, ambiguity, "name");

  v1::JournalEntry entry = before;
  entry.set_value(answer_json(on, command));
  entry.set_by(std::string{on.by});
  close_entry(journal, entry, v1::JournalEntry::OUTCOME_COMPLETED, &before);
  store_status(on, id, *status);
  v1::Outcome outcome = accept(id, *status);
  outcome.set_warning(ambiguity);
  *outcome.mutable_journal()->mutable_entry()->mutable_key() = *name;
  return outcome;
}

}  // namespace hive::core
