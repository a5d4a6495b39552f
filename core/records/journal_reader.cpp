#include "core/records/journal_reader.hpp"

#include <algorithm>
#include <array>
#include <charconv>
#include <limits>
#include <utility>

#include "core/records/record_reader.hpp"
#include "core/records/stream_rows.hpp"

namespace hive::core {
namespace {

/// Where a page begins. Its token is GENERATION.AFTER for closed entries, and GENERATION.AFTER.KIND.COUNT.NAME for open
/// ones.
struct journal_position {
  std::uint32_t generation = 0;
  std::uint32_t after = 0;
  std::optional<v1::JournalKey> open;
};

std::string to_token(const journal_position& at) {
  std::string token = std::to_string(at.generation) + "." + std::to_string(at.after);
  if (!at.open) return token;
  return token + "." + std::to_string(at.open->kind()) + "." + std::to_string(at.open->count()) + "." + at.open->name();
}

std::optional<journal_position> parse_journal_token(std::string_view token) {
  const auto take = [&token](std::uint32_t& number) {
    const std::string_view digits = token.substr(0, token.find('.'));
    const char* const end = digits.data() + digits.size();
    const auto parsed = std::from_chars(digits.data(), end, number);
    token.remove_prefix(std::min(token.size(), digits.size() + 1));
    return parsed.ec == std::errc{} && parsed.ptr == end;
  };
  journal_position at;
  if (!take(at.generation) || !take(at.after)) return std::nullopt;
  if (token.empty()) return at;
  std::uint32_t kind = 0;
  std::uint32_t count = 0;
  if (!take(kind) || !take(count) || kind > v1::JournalKey::Kind_MAX || token.size() > entry_name_bytes_max)
    return std::nullopt;
  at.open = make_journal_key(static_cast<v1::JournalKey::Kind>(kind), token, count);
  return at;
}

}  // namespace

bool is_kept_for_parent(const table_reader& tables, const v1::TaskStatus& status) {
  return status.is_array() && status.has_parent() &&
         tables.get(table::task_status, key{}.u64(status.parent().task_id())).has_value();
}

bool is_spared_by_cancel(const table_reader& tables, const v1::TaskStatus& parent, std::uint64_t id,
                         const v1::ParentLink& link) {
  if (!link.is_shielded() || !parent.journal().has_stop()) return false;
  // After a restart or retry of the parent, the entry may be gone or belong to another child.
  const auto call = read_entry(tables, journal_of(link.task_id(), parent),
                               make_journal_key(v1::JournalKey::KIND_CALL, link.name(), link.count()));
  return call && call->child_task_id() == id;
}

std::uint64_t size_of(const v1::JournalEntry& entry) {
  std::uint64_t bytes = entry.key().name().size() + entry.value().size() + entry.prompt().size() +
                        entry.error().traceback().size() + entry.error_fields().size() + entry.arguments().size() +
                        (entry.has_message_wording() ? entry.message_wording().user_bytes() : entry.message().size());
  for (const std::string& approver : entry.approvers()) bytes += approver.size();
  return bytes;
}

std::string kind_word(v1::JournalKey::Kind kind) {
  constexpr std::array words{"entry", "step", "sleep", "approval", "signal", "call", "timeout", "ask"};
  const auto index = static_cast<std::size_t>(kind);
  return words[index < words.size() ? index : 0];
}

std::string counted_name(const v1::JournalKey& entry) {
  return entry.count() == 1 ? entry.name() : entry.name() + "#" + std::to_string(entry.count());
}

std::string describe_key(const v1::JournalKey& entry) { return kind_word(entry.kind()) + " " + counted_name(entry); }

std::string question_id(const v1::JournalEntry& approval) {
  const std::string counted = approval.key().name() + "#" + std::to_string(approval.key().count());
  return counted + "@" + std::to_string(approval.attempt());
}

std::optional<v1::JournalEntry> read_entry(const table_reader& tables, journal_id journal,
                                           const v1::JournalKey& entry) {
  return views::read_record<v1::JournalEntry>(tables, table::journal, entry_row(journal, entry));
}

v1::JournalEntry require_entry(const table_reader& tables, journal_id journal, const v1::JournalKey& entry) {
  auto found = read_entry(tables, journal, entry);
  if (!found) {
    throw broken_invariant{"the journal of " + to_string(task_id{journal.task}) + " has lost " + describe_key(entry)};
  }
  return *std::move(found);
}

void scan_index(const table_reader& tables, journal_id journal, journal_part part, std::string_view from,
                const scan_visitor& visit) {
  const key prefix = index_prefix(journal, part);
  tables.scan(table::journal_index, key{prefix}.bytes(from), [&](std::string_view at, std::string_view value) {
    return at.starts_with(prefix.view()) && visit(at.substr(prefix.view().size()), value);
  });
}

void scan_closed(const table_reader& tables, journal_id journal, std::uint32_t after,
                 const std::function<bool(const closed_entry&)>& visit) {
  if (after == std::numeric_limits<std::uint32_t>::max()) return;
  scan_index(tables, journal, journal_part::number, key{}.u32(after + 1),
             [&](std::string_view at, std::string_view row) {
               const auto outcome = static_cast<v1::JournalEntry::Outcome>(read_number(row, 0, 1));
               return visit({read_u32(at, 0), outcome, unpack_key(row.substr(std::min<std::size_t>(1, row.size())))});
             });
}

void scan_sends(const table_reader& tables, journal_id journal, std::string_view from,
                const std::function<bool(const sent_step&)>& visit) {
  scan_index(tables, journal, journal_part::about, from, [&](std::string_view at, std::string_view row) {
    const std::size_t call_bytes = at.size() - std::min<std::size_t>(4, at.size());
    return visit({unpack_key(at.substr(0, call_bytes)), read_u32(at, call_bytes), unpack_key(row)});
  });
}

void scan_asked(const table_reader& tables, std::uint64_t task, const v1::TaskStatus& status, std::string_view name,
                std::string_view from, const std::function<bool(const v1::JournalKey&)>& visit) {
  if (views::is_final_state(status.state())) return;
  bool goes_on = true;
  for (const v1::JournalKey::Kind kind : {v1::JournalKey::KIND_APPROVAL, v1::JournalKey::KIND_SIGNAL}) {
    const bool is_signal = kind == v1::JournalKey::KIND_SIGNAL;
    if (!goes_on || (is_signal && status.reason() != v1::REASON_SUSPENDED)) return;
    const key first = pack_key(make_journal_key(kind, name, 0));
    scan_index(tables, journal_of(task, status), journal_part::open, std::max(first.view(), from),
               [&](std::string_view at, std::string_view mark) {
                 const v1::JournalKey one = unpack_key(at);
                 if (one.kind() != kind || (!name.empty() && one.name() != name)) return false;
                 if (!is_signal || open_mark::of(mark).attempt == status.attempt()) goes_on = visit(one);
                 return goes_on;
               });
  }
}

result<v1::JournalPage> read_journal_page(const table_reader& tables, const v1::TaskStatus& status,
                                          const v1::GetJournalRequest& request, std::int64_t now_unix_ms) {
  const journal_id journal = journal_of(request.task_id(), status);
  journal_position at{journal.generation, request.after(), std::nullopt};
  if (!request.page_token().empty()) {
    const auto parsed = parse_journal_token(request.page_token());
    if (!parsed) return error{errc::invalid_argument, "is not the token of a journal's page", "page_token"};
    if (parsed->generation != journal.generation)
      return error{errc::failed_precondition, "the task has restarted since the previous page", "page_token"};
    at = *parsed;
  }
  v1::JournalPage page;
  page.set_generation(journal.generation);
  page.set_last_number(status.journal().last_number());
  page.set_first_new_number(status.journal().first_new_number());
  if (status.journal().has_suspended_position()) page.set_suspended_position(status.journal().suspended_position());
  if (status.journal().has_lost_after_number()) page.set_lost_after_number(status.journal().lost_after_number());
  page.set_repeated_undo_number(status.journal().repeated_undo_number());
  page.set_is_cancel_pending(is_cancel_pending(status));
  page.set_now_unix_ms(now_unix_ms);
  page.set_stream_bytes(used_stream_bytes(status));
  std::uint64_t bytes = 0;
  const auto add = [&](const v1::JournalKey& name) {
    if (bytes >= journal_page_bytes) {
      page.set_next_page_token(to_token(at));
      return false;
    }
    v1::JournalEntry& entry = *page.add_entries() = require_entry(tables, journal, name);
    if (request.without_values()) {
      entry.clear_value();
      entry.clear_arguments();
    }
    bytes += entry_overhead_bytes + size_of(entry);
    return true;
  };
  if (!at.open && !request.only_open() && !request.only_asked()) {
    scan_closed(tables, journal, at.after, [&](const closed_entry& closed) {
      at.after = closed.number - 1;
      return add(closed.key);
    });
  }
  if (!page.next_page_token().empty() || request.only_closed() || status.journal().open_entries() == 0) return page;
  const key first = at.open ? pack_key(*at.open) : key{};
  const auto add_open = [&](const v1::JournalKey& name) {
    at.open = name;
    return add(name);
  };
  if (request.only_asked()) {
    scan_asked(tables, journal.task, status, request.name(), first, add_open);
  } else {
    scan_index(tables, journal, journal_part::open, first,
               [&](std::string_view packed, std::string_view) { return add_open(unpack_key(packed)); });
  }
  return page;
}

}  // namespace hive::core
