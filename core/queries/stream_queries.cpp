// Pages of a task's stream, or of the streams of all tasks that hold a unique key.
#include <algorithm>
#include <iterator>
#include <optional>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "core/queries/message_queries.hpp"
#include "core/queries/stream_places.hpp"
#include "core/records/key_holder_rows.hpp"
#include "core/records/record_reader.hpp"
#include "core/records/stream_rows.hpp"
#include "core/validation/text_rules.hpp"

namespace hive::core {
namespace {

/// A page ends with the item that reaches this size.
constexpr std::uint64_t stream_page_bytes = 256 << 10;
/// What an item is taken to need in a page, besides its row.
constexpr std::uint64_t stream_id_bytes = 64;
/// One read passes at most this many holders that have emitted nothing.
constexpr int passed_terms_max = 10'000;

error place_is_gone(const std::string& why) {
  return {errc::failed_precondition, why + "; read the stream again without `after`", "after"};
}

/// Why the task's stream cannot be read from this place on.
std::optional<error> check_stream_place(const table_reader& tables, const stream_place& place,
                                        const v1::TaskStatus& status) {
  if (place.offset < status.stream().removed_items())
    return place_is_gone("the items after this place are no longer kept");
  bool is_reached = place.offset <= status.stream().items();
  if (is_reached && place.kind == stream_place_kind::item && place.offset > status.stream().removed_items()) {
    const auto item =
        views::read_record<v1::StreamItem>(tables, table::stream, stream_item_row(place.task, place.offset - 1));
    is_reached = item && static_cast<std::uint64_t>(item->time_unix_ms()) == place.mark;
  }
  if (is_reached) return std::nullopt;
  return place_is_gone("the stream has no such place, perhaps because a backup was restored");
}

/// Adds the items from `place` up to the offset `end`, as far as they fit, and moves `place` behind them.
void read_stream_items(const table_reader& tables, stream_place& place, std::uint64_t end,
                       v1::GetStreamResponse& page) {
  if (place.offset >= end) return;
  const std::uint64_t first = place.offset;
  std::uint64_t bytes = 0;
  tables.scan(table::stream, stream_item_row(place.task, first), [&](std::string_view at, std::string_view row) {
    if (at != stream_item_row(place.task, place.offset).view()) return false;
    v1::StreamItem& item = *page.add_items();
    parse_row(table::stream, row, item);
    place = {place.task, place.offset + 1, stream_place_kind::item, static_cast<std::uint64_t>(item.time_unix_ms())};
    item.set_id(place.text());
    bytes += stream_id_bytes + row.size();
    return place.offset < end && bytes < stream_page_bytes;
  });
  if (place.offset == first)
    throw broken_invariant{"the stream of " + to_string(task_id{place.task}) + " has lost an item"};
}

result<v1::GetStreamResponse> read_task_stream(const table_reader& tables, std::uint64_t task,
                                               const std::optional<stream_place>& after) {
  const result<v1::TaskStatus> status = read_visible_status(tables, task);
  if (!status) return status.failure();
  if (after && after->task != task) return place_is_gone("this place is not in the stream of this task");
  stream_place place = after ? *after : place_in_stream(tables, task, *status, status->stream().removed_items());
  if (auto failure = check_stream_place(tables, place, *status)) return *std::move(failure);
  v1::GetStreamResponse page;
  page.set_task_id(task);
  page.set_state(status->state());
  read_stream_items(tables, place, status->stream().items(), page);
  page.set_is_ended(views::is_final_state(status->state()) && place.offset == status->stream().items());
  if (page.is_ended() && place.kind != stream_place_kind::end) {
    place = place_in_stream(tables, task, *status, place.offset);
    place.kind = stream_place_kind::end;
  }
  page.set_next_after(place.text());
  return page;
}

/// Follows the terms of a key's holders. A page has the items of one term.
class key_stream_reader {
 public:
  key_stream_reader(const table_reader& tables, const std::string& unique_key) : tables_(tables), key_(unique_key) {}

  result<v1::GetStreamResponse> read(const std::optional<stream_place>& after) {
    if (auto failure = enter(after ? *after : first_place())) return *std::move(failure);
    if (after && status_ && !has_key()) return place_is_gone("this place is in the stream of a task with another key");
    for (int passed = 0; passed < passed_terms_max; ++passed) {
      read_stream_items(tables_, place_, end_offset_, page_);
      if (place_.offset < end_offset_ || is_term_open_) break;
      const auto next = next_key_term(tables_, key_, order_);
      const bool has_gap = has_gap_before(next);
      if (!next && !has_gap) {
        end_or_wait();
        break;
      }
      if (!page_.items().empty()) break;
      if (has_gap) return place_is_gone("a task that held the key after this place was purged");
      if (auto failure = enter({next->task, next->stream_offset, stream_place_kind::in_term, next->order}))
        return *std::move(failure);
    }
    page_.set_next_after(place_.text());
    return std::move(page_);
  }

 private:
  /// The start of the latest holder's latest term.
  [[nodiscard]] stream_place first_place() const {
    const std::uint64_t task = find_latest_holder(tables_, key_);
    const auto status = views::read_status(tables_, task);
    if (!status) return {0, 0, stream_place_kind::between, last_key_order(tables_, key_)};
    const std::vector<key_term> terms = read_task_terms(tables_, task);
    const std::uint64_t first = terms.empty() ? 0 : terms.back().stream_offset;
    return place_in_stream(tables_, task, *status, std::max(first, status->stream().removed_items()));
  }

  /// Whether a purge has taken something between the reader's place and the next term, if there is one.
  [[nodiscard]] bool has_gap_before(const std::optional<key_term>& next) const {
    if (next && (next->task == 0 || next->previous_order > order_)) return true;
    const purged_stream purged = read_purged_stream(tables_, key_);
    if (purged.order == order_) return purged.task == place_.task && purged.end_offset > place_.offset;
    return purged.order > order_ && (!next || purged.order < next->order);
  }

  [[nodiscard]] bool has_key() const {
    const auto spec = views::read_spec_without_payload(tables_, place_.task);
    return spec && spec->unique().key() == key_;
  }

  /// Finds the term that the place lies in, or comes after.
  std::optional<error> enter(const stream_place& place) {
    place_ = place;
    status_ = views::read_status(tables_, place.task);
    order_ = place.mark;
    end_offset_ = place.offset;
    is_term_open_ = false;
    page_.set_task_id(status_ ? place.task : 0);
    page_.set_state(status_ ? status_->state() : v1::TASK_STATE_UNSPECIFIED);
    if (place.kind == stream_place_kind::between) return std::nullopt;
    if (!status_ && place.kind == stream_place_kind::end) return std::nullopt;
    if (!status_) return place_is_gone("the task of this place was purged");
    const std::vector<key_term> terms = read_task_terms(tables_, place.task);
    const auto own = std::find_if(terms.rbegin(), terms.rend(), [&place](const key_term& term) {
      return place.kind == stream_place_kind::item ? term.stream_offset < place.offset : term.order == place.mark;
    });
    if (own == terms.rend()) {  // the end of a task that had nothing to read
      return place.kind == stream_place_kind::end ? std::nullopt
                                                  : std::optional{place_is_gone("this place belongs to another key")};
    }
    order_ = own->order;
    const bool is_latest = own == terms.rbegin();
    end_offset_ = is_latest ? status_->stream().items() : std::prev(own)->stream_offset;
    is_term_open_ = is_latest && !views::is_final_state(status_->state());
    return check_stream_place(tables_, place, *status_);
  }

  /// The reader has all items of all terms. It is told of each end once.
  void end_or_wait() {
    const std::uint64_t holder = find_present_holder(tables_, key_);
    if (const auto held = views::read_status(tables_, holder); held && !views::is_final_state(held->state())) {
      if (!page_.items().empty()) return;
      page_.set_task_id(holder);
      page_.set_state(held->state());
      if (place_.task == 0) place_.task = holder;
      return;
    }
    if (place_.task == 0 || place_.kind == stream_place_kind::end) return;
    if (status_ && !views::is_final_state(status_->state())) return;
    page_.set_is_ended(true);
    page_.set_task_id(place_.task);
    place_ = {place_.task, place_.offset, stream_place_kind::end, order_};
  }

  const table_reader& tables_;
  const std::string& key_;
  v1::GetStreamResponse page_;
  stream_place place_;
  std::optional<v1::TaskStatus> status_;  // of the place's task
  std::uint64_t order_ = 0;               // of the place's term, or of the last one before it
  std::uint64_t end_offset_ = 0;          // where that term's items end
  bool is_term_open_ = false;             // more items may follow in it
};

}  // namespace

result<v1::GetStreamResponse> get_stream(const table_reader& tables, const v1::GetStreamRequest& request) {
  if (auto failure = check_task_or_key(request.task_id(), request.unique_key())) return *std::move(failure);
  std::optional<stream_place> after;
  if (!request.after().empty() && request.after() != "0") {
    after = stream_place::parse(request.after());
    if (!after) return invalid("after", "must be 0, the id of an item, or a page's next_after");
  }
  if (request.task_id() != 0) return read_task_stream(tables, request.task_id(), after);
  return key_stream_reader{tables, request.unique_key()}.read(after);
}

}  // namespace hive::core
