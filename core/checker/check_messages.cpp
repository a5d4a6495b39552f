#include "core/checker/check_messages.hpp"

#include <map>
#include <optional>
#include <string>
#include <utility>

#include "base/text.hpp"
#include "core/records/ask_rows.hpp"
#include "core/records/journal_reader.hpp"
#include "core/records/key_holder_rows.hpp"
#include "core/records/sender_key_rows.hpp"
#include "core/records/stream_rows.hpp"
#include "core/tables/scans.hpp"

namespace hive::core::views {
namespace {

void check_published_summary(const check_run& run, std::uint64_t id, const v1::TaskStatus& status) {
  std::uint64_t names = 0;
  std::uint64_t bytes = 0;
  scan_prefix(run.tables, table::published, key{}.u64(id), [&](std::string_view at, std::string_view value) {
    ++names;
    bytes += name_of_published_row(at).size() + value.size();
  });
  const v1::PublishedStatus& stored = status.published();
  const std::string name = to_string(task_id{id});
  run.expect(stored.names() == names && stored.bytes() == bytes && names <= published_names_max &&
                 bytes <= published_bytes_max,
             name, "its status has the wrong counts of its published values");
  run.expect(stored.generation() <= status.journal().generation() && stored.stream_offset() <= status.stream().items(),
             name, "its published state is ahead of its journal or stream");
}

/// The number of values of each try that was not discarded, by the offset of its first one.
using try_sizes = std::map<std::uint64_t, std::uint32_t>;

/// The kept items are complete, and each try's values are in order and end at its discard.
try_sizes check_stream_items(const check_run& run, std::uint64_t id, const v1::StreamStatus& stream) {
  const std::string name = to_string(task_id{id});
  try_sizes tries;
  std::uint64_t next = stream.removed_items();
  std::uint64_t bytes = 0;
  scan_prefix(run.tables, table::stream, stream_prefix(id, stream_part::item), [&](std::string_view at, auto row) {
    const std::uint64_t offset = read_u64(at, stream_prefix_bytes);
    if (offset < stream.removed_items()) {
      run.expect(run.has_timer_of(timer_kind::stream_trim, id), name, "has no timer that trims its stream");
      return !run.is_full();
    }
    run.expect(std::exchange(next, offset + 1) == offset, name, "its stream has a gap");
    const auto item = parse_row<v1::StreamItem>(table::stream, row);
    const std::uint64_t first = parse_leading_number(item.try_id().substr(item.try_id().rfind('.') + 1));
    if (first == offset) tries[first] = 0;
    const auto size = tries.find(first);
    run.expect(size != tries.end() && size->second++ == item.index(), name, "its stream has an item out of order");
    if (item.kind() == v1::StreamItem::KIND_DISCARD) {
      tries.erase(first);
    } else if (offset >= stream.generation_offset()) {
      bytes += stream_item_overhead_bytes + item.value().size();
    }
    return !run.is_full();
  });
  run.expect(next == stream.items() && bytes == stream.generation_bytes() &&
                 stream.removed_items() <= stream.generation_offset() && stream.generation_offset() < stream.items(),
             name, "its status has the wrong counts of its stream");
  return tries;
}

void check_stream_summary(const check_run& run, std::uint64_t id, const v1::TaskStatus& status) {
  const std::string name = to_string(task_id{id});
  const try_sizes tries = check_stream_items(run, id, status.stream());
  std::uint32_t open = 0;
  scan_prefix(run.tables, table::stream, stream_prefix(id, stream_part::open_try), [&](std::string_view at, auto row) {
    ++open;
    const open_try running = open_try::of(row);
    const auto size = tries.find(running.first_offset);
    run.expect(size != tries.end() && size->second == running.values, name, "an open try disagrees with its stream");
    const auto entry = read_entry(run.tables, journal_of(id, status), unpack_key(at.substr(stream_prefix_bytes)));
    run.expect(!entry || !is_closed(*entry), name, "a step that has ended still has an open try");
  });
  run.expect(open == status.stream().open_tries() && open <= open_tries_max, name, "has the wrong count of open tries");
  run.expect(open == 0 || status.state() == v1::TASK_STATE_RUNNING, name, "has open tries, but is not running");
  run.expect(status.stream().generation() <= status.journal().generation(), name, "its stream is ahead of its journal");
}

void check_task_messages(const check_run& run, std::uint64_t id, const v1::TaskStatus& status) {
  const std::string name = to_string(task_id{id});
  run.expect(status.has_journal(), name, "has a start, published values or a stream, but no journal");
  if (status.has_published()) check_published_summary(run, id, status);
  if (status.has_stream()) check_stream_summary(run, id, status);
  run.expect(!status.has_keyed() || run.has(table::signal_start, key{}.u64(id)), name, "has lost its newest start");
  run.expect(status.unique_while() == v1::Unique::WHILE_UNSPECIFIED || !read_task_terms(run.tables, id).empty(), name,
             "is missing among the holders of its unique key");
}

/// Each row of a table whose keys begin with a task belongs to one whose status says so.
void check_message_owners(const check_run& run, table where, bool (v1::TaskStatus::*has_summary)() const) {
  std::optional<std::uint64_t> last;
  run.for_each_row(where, [&](std::string_view at, std::string_view) {
    const std::uint64_t id = read_u64(at, 0);
    if (std::exchange(last, id) == id) return;
    const auto status = read_status(run.tables, id);
    if (where == table::signal_start && status && status->has_delayed_message()) return;
    const bool is_purged = !status && where == table::stream && run.has_timer_of(timer_kind::stream_trim, id) &&
                           count_with_prefix(run.tables, where, stream_prefix(id, stream_part::open_try)) == 0;
    run.expect(is_purged || (status && ((*status).*has_summary)()), check_run::row_name(where, at),
               "belongs to no task, and is not being purged");
  });
}

void check_signal_starts(const check_run& run) {
  run.for_each<v1::TaskSpec>(table::signal_start, [&](std::string_view at, const v1::TaskSpec& start) {
    if (read_status(run.tables, read_u64(at, 0)).value_or(v1::TaskStatus{}).has_delayed_message()) return;
    const auto spec = read_spec_without_payload(run.tables, read_u64(at, 0));
    run.expect(spec && spec->type() == start.type() && spec->unique().key() == start.unique().key(),
               check_run::row_name(table::signal_start, at), "has another type or unique key than its task");
  });
}

void check_term_tombstone(const check_run& run, std::string_view at, const key_term& term) {
  const std::string_view unique_key = at.substr(1, at.size() - key_term_row({}, 0).size());
  const auto first = next_key_term(run.tables, unique_key, 0);
  run.expect(first && first->task != 0 && !next_key_term(run.tables, unique_key, term.order),
             check_run::row_name(table::last_holder, at), "is a purged term, but not the last of several");
}

void check_key_terms(check_run& run) {
  constexpr std::size_t term_bytes = 24;
  std::int64_t unmatched = 0;
  run.for_each_row(table::last_holder, [&](std::string_view at, std::string_view row) {
    if (static_cast<key_term_part>(at.front()) == key_term_part::by_task) {
      --unmatched;
      return;
    }
    if (at.size() <= key_term_row({}, 0).size() || row.size() != term_bytes)
      return run.violate(check_run::row_name(table::last_holder, at) + ": cannot be parsed");
    const key_term term = key_term_of(at, row);
    if (term.task == 0) return check_term_tombstone(run, at, term);
    ++unmatched;
    const auto status = read_status(run.tables, term.task);
    const auto spec = read_spec_without_payload(run.tables, term.task);
    const auto own = run.tables.get(table::last_holder, task_terms_prefix(term.task).u64(term.order));
    run.expect(status && spec && at == key_term_row(spec->unique().key(), term.order) &&
                   own == key{}.u64(term.stream_offset).view() && term.stream_offset <= status->stream().items() &&
                   term.previous_order < term.order,
               check_run::row_name(table::last_holder, at), "is not a term of a task with this key");
  });
  run.expect(unmatched == 0, "table last_holder", "its terms by key and by task differ");
}

/// A pending sender names its own signal.
void check_sender_record(const check_run& run, std::string_view at, const sender_record& sender) {
  const std::string name = check_run::row_name(table::sender_key, at);
  run.expect(sender.state <= sender_state::malformed && (!sender.has_reply() || sender.settled_unix_ms != 0), name,
             "has an unknown state, or a reply without a time");
  const auto status = read_status(run.tables, sender.journal.task);
  if (!status || !is_sender_pending(run.tables, sender, *status)) return;
  const auto signal = read_entry(run.tables, sender.journal, sender.signal());
  run.expect(
      signal && signal->is_request() == (sender.state == sender_state::asked) &&
          at ==
              sender_row(sender.journal.task, signal->origin().unique_key(), signal->origin().idempotency_key()).view(),
      name, "waits for a signal that its task does not have");
}

void check_sender_keys(const check_run& run) {
  std::int64_t unmatched = 0;
  run.for_each_row(table::sender_key, [&](std::string_view at, std::string_view row) {
    if (static_cast<sender_part>(at.front()) == sender_part::sender) {
      ++unmatched;
      return check_sender_record(run, at, sender_record::of(row));
    }
    --unmatched;
    const auto due = static_cast<std::int64_t>(read_u64(at, 1));
    const bool has_timer = due <= run.applied_time ? run.has_timer_of(timer_kind::sender_key_expiry, 0)
                                                   : run.has_timer(due, timer_kind::sender_key_expiry, 0);
    run.expect(!row.empty() && run.has(table::sender_key, row) && has_timer, check_run::row_name(table::sender_key, at),
               "checks a key that does not exist, or has no timer");
  });
  run.expect(unmatched == 0, "table sender_key", "does not have one check for each key");
}

void check_ask_rows(const check_run& run) {
  run.for_each_row(table::ask, [&](std::string_view at, std::string_view) {
    const std::string name = check_run::row_name(table::ask, at);
    const bool is_waiting = static_cast<ask_part>(at.front()) == ask_part::waiting;
    const std::size_t prefix_bytes = is_waiting ? waiting_asks_prefix_bytes : 1;
    const auto sent = at.size() > prefix_bytes ? read_sender(run.tables, at.substr(prefix_bytes)) : std::nullopt;
    run.expect(sent.has_value(), name, "belongs to no request");
    if (!sent || !is_waiting) return;
    const task_id receiver{read_u64(at, 1)};
    const auto status = read_status(run.tables, receiver.value);
    // The retry or purge of an interrupted task settles its asks, even if another one has taken its key meanwhile.
    const bool goes_on =
        is_reply_expected(run.tables, *sent) || (status && is_interrupted_with_state(run.tables, receiver, *status));
    run.expect(
        sent->journal.task == receiver.value && (goes_on || run.has_timer_of(timer_kind::ask_check, receiver.value)),
        name, "waits for a reply that cannot come");
  });
}

}  // namespace

void check_messages(check_run& run) {
  run.for_each_row(table::task_status, [&](std::string_view at, std::string_view value) {
    v1::TaskStatus status;
    // check_tasks() reports a status that cannot be parsed.
    if (!status.ParseFromArray(value.data(), static_cast<int>(value.size()))) return;
    if (status.has_keyed() || status.has_published() || status.has_stream())
      check_task_messages(run, read_u64(at, 0), status);
    if (status.has_delayed_message() && status.state() != v1::TASK_STATE_SCHEDULED && !is_final_state(status.state()))
      run.violate(to_string(task_id{read_u64(at, 0)}) + ": is a delayed message, but does not wait for its time");
  });
  check_message_owners(run, table::signal_start, &v1::TaskStatus::has_keyed);
  check_message_owners(run, table::published, &v1::TaskStatus::has_published);
  check_message_owners(run, table::stream, &v1::TaskStatus::has_stream);
  check_signal_starts(run);
  check_key_terms(run);
  check_sender_keys(run);
  check_ask_rows(run);
}

}  // namespace hive::core::views
