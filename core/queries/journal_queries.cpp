#include "core/queries/journal_queries.hpp"

#include <optional>
#include <string>
#include <utility>

#include "core/records/journal_reader.hpp"
#include "core/records/record_reader.hpp"
#include "core/records/run_kinds.hpp"
#include "core/validation/text_rules.hpp"

namespace hive::core {
namespace {

/// Timers are never disarmed, so most of them end nothing.
bool ends_a_wait(const table_reader& tables, timer_kind kind, std::uint64_t id, std::int64_t due_unix_ms) {
  if (kind != timer_kind::ready && kind != timer_kind::journal_due && kind != timer_kind::total_timeout &&
      kind != timer_kind::plan_deadline)
    return false;
  const auto status = views::read_status(tables, id);
  if (!status || views::is_final_state(status->state())) return false;
  // The pauses of a parked task never run out, so skipping them would never stop.
  if (kind == timer_kind::ready) return status->due_unix_ms() == due_unix_ms && status->reason() != v1::REASON_PARKED;
  if (kind != timer_kind::journal_due) return true;
  bool is_due = status->journal().stop().due_unix_ms() == due_unix_ms;
  scan_index(tables, journal_of(id, *status), journal_part::due, {}, [&](std::string_view at, std::string_view) {
    is_due = is_due || static_cast<std::int64_t>(read_u64(at, 0)) <= due_unix_ms;
    return false;
  });
  return is_due;
}

std::optional<error> check_asked_filter(const v1::GetJournalRequest& request) {
  if (request.only_asked() && request.only_closed())
    return invalid("only_asked", "cannot be combined with only_closed");
  if (request.name().empty()) return std::nullopt;
  if (!request.only_asked()) return invalid("name", "needs only_asked");
  if (request.name().find('#') != std::string::npos) return invalid("name", "must be a name without '#' and a count");
  const auto checked = check_name(request.name(), entry_name_bytes_max, "name");
  return checked ? std::nullopt : std::optional{checked.failure()};
}

}  // namespace

result<v1::GetJournalResponse> get_journal(const table_reader& tables, const v1::GetJournalRequest& request,
                                           std::int64_t now_unix_ms) {
  if (auto failure = check_asked_filter(request)) return *std::move(failure);
  const auto status = views::read_status(tables, request.task_id());
  if (!status || !views::is_visible_task(tables, request.task_id(), *status))
    return views::no_such_task(task_id{request.task_id()});
  auto page = read_journal_page(tables, *status, request, now_unix_ms);
  if (!page) return page.failure();
  if (request.page_token().empty() && has_new_keys(*status)) {
    page->set_step_key_prefix(step_key_prefix(task_id{request.task_id()}, *status));
    page->set_is_structured(status->run().is_structured());
    page->set_is_guarded(status->run().is_guarded());
  }
  for (v1::JournalEntry& entry : *page->mutable_entries()) {
    if (entry.key().kind() == v1::JournalKey::KIND_APPROVAL) entry.set_id(question_id(entry));
  }
  v1::GetJournalResponse response;
  *response.mutable_journal() = *std::move(page);
  response.set_state(status->state());
  return response;
}

bool has_journal_news(const table_reader& tables, const v1::GetJournalRequest& request) {
  const auto status = views::read_status(tables, request.task_id());
  if (!status || views::is_final_state(status->state()) || check_asked_filter(request)) return true;
  if (request.only_asked()) {
    bool is_asked = false;
    scan_asked(tables, request.task_id(), *status, request.name(), {}, [&](const v1::JournalKey&) {
      is_asked = true;
      return false;
    });
    return is_asked;
  }
  // A cancel can stay pending for as long as shielded work takes, and its worker must not spin meanwhile.
  if (is_cancel_pending(*status) && status->journal().open_shielded() == 0) return true;
  return status->journal().last_number() > request.after();
}

std::optional<std::int64_t> find_idle_wait_end(const table_reader& tables) {
  // Plans and arrays run without a worker, under the id 0.
  if (first_key(tables, table::ready, {}) || first_key(tables, table::lease, key{}.u64(1))) return std::nullopt;
  std::optional<std::int64_t> end;
  tables.scan(table::timer, {}, [&](std::string_view at, std::string_view) {
    const auto due = static_cast<std::int64_t>(read_u64(at, 0));
    if (ends_a_wait(tables, static_cast<timer_kind>(read_number(at, 8, 1)), read_u64(at, 9), due)) end = due;
    return !end;
  });
  return end;
}

}  // namespace hive::core
