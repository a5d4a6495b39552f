#include <algorithm>

#include "base/utf8.hpp"
#include "core/listing/scope_view.hpp"
#include "core/queries/queries.hpp"
#include "core/records/event_numbering.hpp"
#include "core/records/event_rows.hpp"
#include "core/records/record_reader.hpp"

namespace hive::core {

using namespace views;

namespace {

constexpr int filter_entries_max = 1000;
constexpr std::size_t event_name_bytes_max = 64;
constexpr std::size_t type_bytes_max = 128;
constexpr std::uint32_t events_looked_at_max = 100'000;
constexpr std::uint32_t scoped_events_looked_at_max = 10'000;  // each needs a look at its task
// An answer stays well below what one message may carry; one event alone may be larger than the rest of it.
constexpr std::size_t answer_bytes_max = 512 << 10;

template <class Values, class Value>
bool contains(const Values& values, const Value& value) {
  return std::find(values.begin(), values.end(), value) != values.end();
}

bool is_name_match(std::string_view pattern, std::string_view name) {
  if (pattern.empty() || pattern.back() != '*') return pattern == name;
  pattern.remove_suffix(1);
  return name.substr(0, pattern.size()) == pattern;
}

std::string_view event_name(const v1::Event& event) {
  switch (event.body_case()) {
    case v1::Event::kTask:
      return event.task().name();
    case v1::Event::kWorkflow:
      return event.workflow().name();
    case v1::Event::kWorker:
      return event.worker().name();
    case v1::Event::kToken:
      return event.token().name();
    case v1::Event::kLimit:
      return event.limit().name();
    case v1::Event::kQueue:
      return event.queue().name();
    case v1::Event::kSchedule:
      return event.schedule().name();
    case v1::Event::kHold:
      return event.hold().name();
    case v1::Event::kDefinition:
      return event.definition().name();
    case v1::Event::kWebhook:
      return event.webhook().name();
    case v1::Event::kRule:
      return event.rule().name();
    case v1::Event::BODY_NOT_SET:
      break;
  }
  return {};
}

std::uint64_t plan_of(const v1::Event& event) {
  return event.has_task() ? event.task().plan_id() : event.has_workflow() ? event.workflow().plan_id() : 0;
}

std::uint64_t worker_of(const v1::Event& event) {
  return event.has_task() ? event.task().worker_id() : event.has_worker() ? event.worker().worker_id() : 0;
}

result<void> check_part_size(int size, const char* part) {
  if (size <= filter_entries_max) return {};
  return error{errc::invalid_argument,
               std::string{part} + " has " + std::to_string(size) + " entries; at most " +
                   std::to_string(filter_entries_max) + " are allowed",
               std::string{"filter."} + part};
}

bool is_well_formed_name(std::string_view name) {
  if (!name.empty() && name.back() == '*') {
    name.remove_suffix(1);
    if (name.empty()) return true;
  }
  if (name.empty() || name.size() > event_name_bytes_max) return false;
  return std::all_of(name.begin(), name.end(), [](char character) {
    return (character >= 'a' && character <= 'z') || (character >= '0' && character <= '9') || character == '_' ||
           character == '.';
  });
}

result<void> check_ids(const google::protobuf::RepeatedField<std::uint64_t>& ids, const char* part) {
  for (int i = 0; i < ids.size(); ++i) {
    if (ids[i] != 0) continue;
    return error{errc::invalid_argument, "an id cannot be 0",
                 std::string{"filter."} + part + "[" + std::to_string(i) + "]"};
  }
  return {};
}

}  // namespace

bool is_match(const v1::EventFilter& filter, const v1::Event& event) {
  if (!filter.names().empty()) {
    const auto name = event_name(event);
    const bool is_named = std::any_of(filter.names().begin(), filter.names().end(),
                                      [&](const std::string& pattern) { return is_name_match(pattern, name); });
    if (!is_named) return false;
  }
  if (!filter.task_ids().empty() && !(event.has_task() && contains(filter.task_ids(), event.task().task_id()))) {
    return false;
  }
  if (!filter.plan_ids().empty() && !contains(filter.plan_ids(), plan_of(event))) return false;
  if (!filter.worker_ids().empty() && !contains(filter.worker_ids(), worker_of(event))) return false;
  if (!filter.task_types().empty() && !(event.has_task() && contains(filter.task_types(), event.task().type()))) {
    return false;
  }
  const std::string& subject = event.has_task() ? event.task().subject() : event.workflow().subject();
  return filter.subjects().empty() || contains(filter.subjects(), subject);
}

result<void> validate_filter(const v1::EventFilter& filter) {
  const std::pair<int, const char*> sizes[] = {
      {filter.names_size(), "names"},           {filter.task_ids_size(), "task_ids"},
      {filter.plan_ids_size(), "plan_ids"},     {filter.worker_ids_size(), "worker_ids"},
      {filter.task_types_size(), "task_types"}, {filter.subjects_size(), "subjects"}};
  for (const auto& [size, part] : sizes) {
    if (auto checked = check_part_size(size, part); !checked) return checked;
  }
  for (int i = 0; i < filter.names_size(); ++i) {
    if (is_well_formed_name(filter.names(i))) continue;
    return error{
        errc::invalid_argument,
        "an event name must be 1 to 64 characters of a-z, 0-9, '_' and '.', with an optional '*' at the end; got '" +
            std::string{cut_utf8(filter.names(i), event_name_bytes_max)} + "'",
        "filter.names[" + std::to_string(i) + "]"};
  }
  if (auto checked = check_ids(filter.task_ids(), "task_ids"); !checked) return checked;
  if (auto checked = check_ids(filter.plan_ids(), "plan_ids"); !checked) return checked;
  if (auto checked = check_ids(filter.worker_ids(), "worker_ids"); !checked) return checked;
  for (int i = 0; i < filter.task_types_size(); ++i) {
    const auto size = filter.task_types(i).size();
    if (size >= 1 && size <= type_bytes_max) continue;
    return error{errc::invalid_argument, "a task type must be 1 to 128 bytes long, got " + std::to_string(size),
                 "filter.task_types[" + std::to_string(i) + "]"};
  }
  for (int i = 0; i < filter.subjects_size(); ++i) {
    constexpr std::size_t subject_bytes_max = 256;
    const auto size = filter.subjects(i).size();
    if (size >= 1 && size <= subject_bytes_max) continue;
    return error{errc::invalid_argument, "a subject must be 1 to 256 bytes long, got " + std::to_string(size),
                 "filter.subjects[" + std::to_string(i) + "]"};
  }
  return {};
}

result<v1::ReadEventsResponse> read_events(const table_reader& tables, const v1::ReadEventsRequest& request) {
  const auto limit = checked_limit(request.limit(), 1000, 10'000);
  if (!limit) return limit.failure();
  if (auto checked = validate_filter(request.filter()); !checked) return checked.failure();

  v1::ReadEventsResponse response;
  response.set_cursor(request.after_seq());
  // Where the table is empty because all was purged, the numbering still says what has been.
  const auto next = tables.get(table::meta, "next_event");
  response.set_last_seq(next && read_u64(*next, 0) > 0 ? read_u64(*next, 0) - 1 : 0);
  const event_span stored = stored_events(tables);
  const event_numbering numbers{tables};
  if (stored.count() != 0) response.set_last_seq(std::max(stored.end - 1, numbers.last_skipped()));
  const std::uint64_t first = stored.count() != 0 ? stored.first : response.last_seq() + 1;
  if (request.after_seq() >= response.last_seq()) return response;
  // 0 is no event that somebody has seen, but the start of what is kept.
  if (request.after_seq() != 0 && numbers.count(request.after_seq() + 1, first) != 0) {
    return error{errc::failed_precondition,
                 "events after " + std::to_string(request.after_seq()) +
                     " have been purged; the first one available is " + std::to_string(first),
                 "after_seq"};
  }
  std::optional<scope_view> scope;
  if (request.caller().has_scope()) scope.emplace(tables, request.caller().scope());
  const std::uint32_t looked_at_max = scope ? scoped_events_looked_at_max : events_looked_at_max;
  std::uint32_t looked_at = 0;
  std::size_t bytes = 0;
  scan_events(tables, request.after_seq() + 1, [&](v1::Event& event) {
    if (looked_at == looked_at_max || response.events_size() == static_cast<int>(*limit)) return false;
    const std::uint64_t seq = event.seq();
    if (is_match(request.filter(), event) && (!scope || scope->has_event(event))) {
      bytes += event.ByteSizeLong();
      if (response.events_size() > 0 && bytes > answer_bytes_max) return false;
      *response.add_events() = std::move(event);
    }
    ++looked_at;
    response.set_cursor(seq);
    return true;
  });
  // A reader that has seen every event also moves past the numbers that a restore has skipped.
  if (numbers.count(response.cursor() + 1, response.last_seq() + 1) == 0) response.set_cursor(response.last_seq());
  return response;
}

}  // namespace hive::core
