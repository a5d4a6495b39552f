// A retry continues a journal without the entries that ended the task. They are removed in batches.
#include <algorithm>
#include <optional>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "core/journal/journal.hpp"
#include "core/journal/journal_rows.hpp"
#include "core/state/row_budget.hpp"

namespace hive::core {
namespace {

constexpr std::uint64_t forgotten_bytes_max = 8ULL << 20;

/// An entry to look at, and its place in the sweep: first come the open calls, then the closed entries by number. In
/// that order, a child that ends meanwhile cannot escape the sweep.
struct retry_candidate {
  key cursor;
  v1::JournalKey name;
  bool is_completed = false;
};

key cursor_in(journal_part part) { return key{}.u8(static_cast<std::uint8_t>(part)); }

std::vector<retry_candidate> read_candidates(const open_journal& journal, std::string_view cursor, std::size_t count) {
  std::vector<retry_candidate> found;
  std::uint32_t after = journal.summary().worked_after_number();
  if (cursor.starts_with(cursor_in(journal_part::number).view())) {
    after = read_u32(cursor, 1) - 1;
  } else {
    scan_index(journal.on.tables, journal.name(), journal_part::open, cursor.substr(1),
               [&](std::string_view at, std::string_view) {
                 v1::JournalKey name = unpack_key(at);
                 if (name.kind() != v1::JournalKey::KIND_CALL) return false;
                 found.push_back({cursor_in(journal_part::open).bytes(at), std::move(name), false});
                 return found.size() < count;
               });
  }
  scan_closed(journal.on.tables, journal.name(), after, [&](const closed_entry& one) {
    if (found.size() == count) return false;
    found.push_back(
        {cursor_in(journal_part::number).u32(one.number), one.key, one.outcome == v1::JournalEntry::OUTCOME_COMPLETED});
    return true;
  });
  return found;
}

bool is_forgotten(const v1::JournalStatus& summary, const v1::JournalEntry& call) {
  if (!is_closed(call)) return !call.is_detached();
  return call.number() > summary.worked_after_number() && call.outcome() != v1::JournalEntry::OUTCOME_COMPLETED;
}

/// The first step about a child that a retry would replace, if the function has recorded work after it.
std::optional<sent_step> find_send_in_use(const context& on, task_id id, const v1::TaskStatus& status) {
  const journal_id journal = journal_of(id.value, status);
  std::optional<sent_step> found;
  scan_sends(on.tables, journal, {}, [&](const sent_step& sent) {
    if (sent.number > status.journal().worked_after_number()) return true;
    const auto call = read_entry(on.tables, journal, sent.call);
    if (call && is_forgotten(status.journal(), *call)) found = sent;
    return !found;
  });
  return found;
}

std::optional<v1::JournalKey> first_step_about(const open_journal& journal, const v1::JournalKey& call) {
  std::optional<v1::JournalKey> first;
  scan_sends(journal.on.tables, journal.name(), pack_key(call), [&](const sent_step& sent) {
    if (sent.call.name() == call.name() && sent.call.count() == call.count()) first = sent.step;
    return false;
  });
  return first;
}

/// False if the command's budget ran out first. The entry is still there then.
bool forget_entry(const open_journal& journal, const v1::JournalEntry& entry) {
  if (entry.key().kind() == v1::JournalKey::KIND_CALL) {
    if (!is_forgotten(journal.summary(), entry)) return true;
    while (const auto step = first_step_about(journal, entry.key())) {
      erase_entry(journal, journal.require(*step));
      if (is_budget_spent(journal.on)) return false;
    }
  }
  erase_entry(journal, entry);
  if (entry.key().kind() == v1::JournalKey::KIND_SIGNAL) free_signal_place(journal, entry.key());
  return true;
}

void forget_later(const open_journal& journal, const retry_candidate& next) {
  journal.summary().set_is_reopening(true);
  continue_later(journal, journal_part::retry, next.cursor);
}

void forget_batch(const open_journal& journal, std::string_view cursor) {
  context& on = journal.on;
  const std::size_t count_max = std::max(on.state.limits.sweep_steps_max, 1U);
  const std::vector<retry_candidate> batch = read_candidates(journal, cursor, count_max + 1);
  std::uint64_t bytes = 0;
  for (std::size_t i = 0; i < batch.size(); ++i) {
    if (i == count_max || (i != 0 && (bytes >= forgotten_bytes_max || is_budget_spent(on))))
      return forget_later(journal, batch[i]);
    if (batch[i].is_completed && !is_behind_gap(journal, batch[i].name)) continue;
    const auto entry = journal.find(batch[i].name);
    if (!entry) continue;  // a step that has gone with its call
    bytes += size_of(*entry);
    if (batch[i].is_completed) {
      move_signal_up(journal, *entry);
    } else if (!forget_entry(journal, *entry)) {
      return forget_later(journal, batch[i]);
    }
  }
  journal.summary().clear_is_reopening();
  // The timers of its waits may have passed while the task had ended.
  if (journal.summary().open_entries() != 0) arm_timer(on, on.now, timer_kind::journal_due, journal.id.value);
}

}  // namespace

std::optional<error> check_journal_retry(const context& on, task_id id, const v1::TaskStatus& status) {
  const std::string use_rerun = ": use hivectl task rerun " + to_string(id) + " --from ";
  if (may_have_undone(status.journal())) {
    return error{errc::failed_precondition,
                 "the function went on after it failed or was canceled, and may have undone earlier steps" + use_rerun +
                     "NAME instead",
                 {}};
  }
  // A workflow would take the later entries for changed code, and could never continue.
  const auto sent = status.run().is_structured() ? find_send_in_use(on, id, status) : std::nullopt;
  if (!sent) return std::nullopt;
  return error{errc::failed_precondition,
               "a retry would replace the child of " + describe_key(sent->call) + ", but the function went on after " +
                   describe_key(sent->step) + use_rerun + "step:" + counted_name(sent->step) + " instead",
               {}};
}

void forget_failures(const open_journal& journal) {
  // The task may have ended in the middle of either sweep.
  take_cursor(journal, journal_part::cancel);
  take_cursor(journal, journal_part::retry);
  forget_batch(journal, cursor_in(journal_part::open).u8(v1::JournalKey::KIND_CALL));
}

void continue_forgetting(const open_journal& journal) {
  forget_batch(journal, take_cursor(journal, journal_part::retry).value());
}

}  // namespace hive::core
