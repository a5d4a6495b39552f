#include "core/tasks/key_terms.hpp"

#include <algorithm>
#include <vector>

#include "core/admission/key_state.hpp"
#include "core/records/key_holder_rows.hpp"

namespace hive::core {
namespace {

constexpr std::int64_t purged_stream_ms = 7LL * 24 * 3600 * 1000;

/// Event numbers make the orders, because they also grow across a restore.
void add_term(context& on, task_id id, const v1::TaskStatus& status, const std::string& unique_key) {
  const auto last = last_key_term(on.tables, unique_key);
  if (last && last->task == id.value) return;
  if (last && last->task == 0) on.tables.erase(table::last_holder, key_term_row(unique_key, last->order));
  const std::uint64_t previous = last ? last->order : 0;
  const std::uint64_t order = std::max(on.state.meta.next_event, last_key_order(on.tables, unique_key) + 1);
  const std::uint64_t offset = status.stream().items();
  on.tables.insert(table::last_holder, key_term_row(unique_key, order), key{}.u64(id.value).u64(offset).u64(previous));
  on.tables.insert(table::last_holder, task_terms_prefix(id.value).u64(order), key{}.u64(offset));
  on.out.key_news.push_back(unique_key);
}

/// A key's last term leaves a tombstone with the task 0, as long as the key has earlier ones. Otherwise readers would
/// take one of those for the last.
void erase_term(context& on, const std::string& unique_key, const key_term& term) {
  const std::string row = key_term_row(unique_key, term.order);
  on.tables.erase(table::last_holder, row);
  on.tables.erase(table::last_holder, task_terms_prefix(term.task).u64(term.order));
  const auto last = last_key_term(on.tables, unique_key);
  if (!last) return;
  if (last->order < term.order) {
    on.tables.insert(table::last_holder, row, key{}.u64(0).u64(0).u64(last->order));
  } else if (next_key_term(on.tables, unique_key, 0).value().task == 0) {
    on.tables.erase(table::last_holder, key_term_row(unique_key, last->order));
  }
}

/// The terms alone cannot show every gap: a retry may add items to a term that had ended, and the last term goes too.
void note_purged_items(context& on, const std::string& unique_key, const std::vector<key_term>& terms,
                       std::uint64_t items) {
  const auto last =
      std::find_if(terms.rbegin(), terms.rend(), [items](const key_term& term) { return term.stream_offset < items; });
  if (last == terms.rend()) return;
  const std::int64_t expiry = due_after(on.now, purged_stream_ms);
  purged_stream purged = read_purged_stream(on.tables, unique_key);
  if (purged.order == 0) arm_named_timer(on, expiry, timer_kind::purged_stream, unique_key);
  if (purged.order < last->order) purged = {last->order, last->task, items};
  purged.expiry_unix_ms = expiry;
  on.tables.put(table::purged_stream, unique_key, purged.row());
}

}  // namespace

void begin_first_term(context& on, task_id id, const v1::TaskStatus& status) {
  if (has_readers(status) || status.unique_while() == v1::Unique::WHILE_UNSPECIFIED) return;
  add_term(on, id, status, require_spec_without_payload(on, id).unique().key());
}

void resume_term(context& on, task_id id, const v1::TaskStatus& status, const std::string& unique_key) {
  if (has_readers(status)) add_term(on, id, status, unique_key);
}

void erase_terms(context& on, task_id id, const v1::TaskStatus& status) {
  if (!has_readers(status) || status.unique_while() == v1::Unique::WHILE_UNSPECIFIED) return;
  const std::string unique_key = require_spec_without_payload(on, id).unique().key();
  const std::vector<key_term> terms = read_task_terms(on.tables, id.value);
  for (const key_term& term : terms) erase_term(on, unique_key, term);
  note_purged_items(on, unique_key, terms, status.stream().items());
  on.out.key_news.push_back(unique_key);
}

void expire_purged_stream(context& on, const std::string& unique_key) {
  const std::int64_t expiry = last_key_term(on.tables, unique_key)
                                  ? due_after(on.now, purged_stream_ms)
                                  : read_purged_stream(on.tables, unique_key).expiry_unix_ms;
  if (expiry > on.now) return arm_named_timer(on, expiry, timer_kind::purged_stream, unique_key);
  on.tables.erase(table::purged_stream, unique_key);
}

}  // namespace hive::core
