#include <algorithm>
#include <functional>
#include <map>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include "base/utf8.hpp"
#include "core/listing/label_sources.hpp"
#include "core/listing/page_token.hpp"
#include "core/listing/task_filter.hpp"
#include "core/listing/task_sources.hpp"
#include "core/listing/task_view.hpp"
#include "core/queries/page_size.hpp"
#include "core/queries/queries.hpp"
#include "core/records/interrupted_holder.hpp"
#include "core/records/key_holder_rows.hpp"
#include "core/records/record_reader.hpp"
#include "core/records/ticket_rows.hpp"
#include "core/views/array_views.hpp"

namespace hive::core {

using namespace views;

namespace {

constexpr std::uint64_t entries_looked_at_max = 100'000;
// An array with many items counts as an entry for each so many bytes that are read of them.
constexpr std::size_t entry_bytes = 1024;

struct id_span {
  std::uint64_t first = 0;
  std::uint64_t last = ~std::uint64_t{0};
};

// The items of the array that the request names, as far as they have been started.
result<id_span> find_items(const table_reader& tables, const v1::ListTasksRequest& request) {
  if (request.plan_id() != 0) {
    return error{errc::invalid_argument, "name a plan or an array, not both", "array_id"};
  }
  const task_id id{request.array_id()};
  const auto status = read_status(tables, id.value);
  if (!status || !is_visible_task(tables, id.value, *status)) {
    return error{errc::not_found, to_string(id) + " does not exist", "array_id"};
  }
  if (!status->is_array()) return error{errc::invalid_argument, to_string(id) + " is not an array", "array_id"};
  const auto counts = read_item_counts(tables, *status);
  const std::uint64_t count = counts ? counts->total() : 0;
  return count == 0 ? id_span{1, 0} : id_span{status->array_id(), status->array_id() + count - 1};
}

// Those of the plan that the request names, or all.
result<id_span> find_span(const table_reader& tables, const v1::ListTasksRequest& request) {
  if (request.array_id() != 0) return find_items(tables, request);
  if (request.plan_id() == 0) return id_span{};
  const auto plan = read_plan(tables, request.plan_id());
  const auto plan_status = plan ? read_plan_status(tables, request.plan_id()) : std::nullopt;
  if (!plan_status || !is_visible_plan(*plan_status)) return no_such_plan(plan_id{request.plan_id()});
  return id_span{plan->first_step_task_id(), plan->first_step_task_id() + plan->step_count() - 1};
}

// 0 if the key is free. An interrupted entity keeps its key, although it has ended.
std::uint64_t find_present_holder(const table_reader& tables, const std::string& unique_key, std::int64_t now_unix_ms) {
  if (const auto holder = read_unique_holder(tables, unique_key, now_unix_ms)) return holder->value;
  const task_id last = find_interrupted_holder(tables, unique_key);
  return last.is_set() && is_interrupted_entity(tables, last, read_status(tables, last.value).value()) ? last.value : 0;
}

// No task has the id 0, so an unknown key leaves none.
void narrow_by_keys(const table_reader& tables, const v1::ListTasksRequest& request, std::int64_t now_unix_ms,
                    id_span& ids) {
  const auto narrow_to = [&ids](std::uint64_t id) { ids = {std::max(ids.first, id), std::min(ids.last, id)}; };
  if (!request.unique_key().empty()) narrow_to(find_present_holder(tables, request.unique_key(), now_unix_ms));
  if (request.idempotency_key().empty()) return;
  const auto row = tables.get(table::idempotency, task_idempotency_key(request.idempotency_key()));
  narrow_to(row ? read_u64(*row, 0) : 0);
}

bool is_queue_order(const v1::ListTasksRequest& request, const task_filter& filter) {
  const auto states = filter.states();
  return states.size() == 1 && states.front() == v1::TASK_STATE_QUEUED && !request.newest_first() &&
         request.plan_id() == 0 && request.worker_id() == 0 && request.array_id() == 0 && !selects_by_key(request);
}

std::unique_ptr<task_source> choose_source_by_id(const table_reader& tables, const v1::ListTasksRequest& request,
                                                 const task_filter& filter, const id_span& ids) {
  const auto [first, last] = ids;
  if (request.is_parked()) return parked_tasks(tables, first, last, request.newest_first());
  if (!request.error_group().empty() && !request.with_retried())
    return tasks_with_failures(tables, first, last, request.newest_first());
  if (request.array_id() != 0) return tasks_in_range(tables, first, last, request.newest_first());
  if (request.worker_id() != 0 && request.plan_id() == 0) {
    return tasks_of_worker(tables, request.worker_id(), first, last, request.newest_first());
  }
  if (request.states().empty() || request.plan_id() != 0 || selects_by_key(request)) {
    return tasks_in_range(tables, first, last, request.newest_first());
  }
  auto source = tasks_in_states(tables, filter.states(), first, last, request.newest_first());
  return source ? std::move(source) : tasks_in_range(tables, first, last, request.newest_first());
}

std::unique_ptr<task_source> choose_source(const table_reader& tables, const v1::ListTasksRequest& request,
                                           task_filter& filter, const id_span& ids,
                                           const std::optional<page_position>& behind) {
  if (!is_queue_order(request, filter))
    return narrow_by_labels(tables, choose_source_by_id(tables, request, filter, ids), request.labels(),
                            request.newest_first());
  if (auto source = queued_tasks_with_labels(tables, request.labels(), behind)) return source;
  return queued_tasks(tables, behind, [&](std::uint32_t id) { return filter.is_wanted_signature(id); });
}

// What a spec without its payload may hold that is as long as one.
std::size_t bytes_of_items(const v1::TaskSpec& spec) {
  return spec.description().size() + (spec.has_fan_out() ? spec.fan_out().ByteSizeLong() : 0);
}

// The same of a status.
std::size_t bytes_of_annotations(const v1::TaskStatus& status) {
  std::size_t bytes = status.error().traceback().size();
  for (const v1::Label& one : status.annotations()) bytes += one.value().size();
  return bytes;
}

// The task, if it passes the filter. `bytes_read` grows by what was read of it.
std::optional<v1::Task> list_one(const table_reader& tables, const v1::ListTasksRequest& request, std::uint64_t id,
                                 task_filter& filter, std::size_t& bytes_read) {
  auto status = read_status(tables, id);
  if (status) bytes_read += bytes_of_annotations(*status);
  if (!status || !filter.passes(id, *status)) return std::nullopt;
  auto spec = read_spec_without_payload(tables, id);
  if (!spec) return std::nullopt;
  bytes_read += bytes_of_items(*spec);
  if (!filter.passes(id, *status, *spec)) return std::nullopt;
  if (request.with_payload()) spec = read_spec(tables, id).value();
  if (spec->has_fan_out()) {
    spec->mutable_fan_out()->clear_items();
    spec->mutable_fan_out()->clear_axes();
  }
  if (!request.with_result()) status->clear_error();
  return make_task_view(tables, id, *std::move(spec), *std::move(status), request.with_result());
}

// Fills the page; answers behind which task the next one begins, nothing if that was all.
std::optional<page_position> fill_page(const table_reader& tables, const v1::ListTasksRequest& request,
                                       task_source& source, task_filter& filter, std::uint32_t limit,
                                       v1::ListTasksResponse& response) {
  std::uint64_t looked_at = source.entries_read();
  std::size_t bytes_read = 0;
  std::size_t bytes = 0;
  std::optional<page_position> position;
  const bool has_tickets = is_queue_order(request, filter);
  while (const auto candidate = source.next()) {
    const bool is_full = response.tasks_size() == static_cast<int>(limit) || bytes >= page_bytes_max;
    if (position && (is_full || looked_at + bytes_read / entry_bytes >= entries_looked_at_max)) return position;
    ++looked_at;
    position = *candidate;
    const std::uint64_t id = has_tickets ? task_in_line(tables, candidate->task) : candidate->task;
    if (auto task = list_one(tables, request, id, filter, bytes_read)) {
      bytes += task->ByteSizeLong();
      *response.add_tasks() = *std::move(task);
    }
  }
  return std::nullopt;
}

// Visits the tasks that pass the filter. If there are too many candidates, returns the first that it has left out.
std::optional<std::uint64_t> visit_matches(const table_reader& tables, task_source& source, task_filter& filter,
                                           const std::function<void(std::uint64_t, const v1::TaskStatus&)>& visit) {
  std::uint64_t looked_at = source.entries_read();
  while (const auto candidate = source.next()) {
    if (looked_at++ >= entries_looked_at_max) return candidate->task;
    const auto status = read_status(tables, candidate->task);
    if (!status || !filter.passes(candidate->task, *status)) continue;
    if (filter.needs_spec()) {
      const auto spec = read_spec_without_payload(tables, candidate->task);
      if (!spec || !filter.passes(candidate->task, *status, *spec)) continue;
    }
    visit(candidate->task, *status);
  }
  return std::nullopt;
}

void fill_with_slowest(const table_reader& tables, const v1::ListTasksRequest& request, task_source& source,
                       task_filter& filter, std::uint32_t limit, v1::ListTasksResponse& response) {
  std::set<std::pair<std::int64_t, std::uint64_t>> slowest;  // run time and id
  visit_matches(tables, source, filter, [&](std::uint64_t id, const v1::TaskStatus& status) {
    if (status.has_ran_ms()) slowest.emplace(status.ran_ms(), id);
    if (slowest.size() > limit) slowest.erase(slowest.begin());
  });
  std::size_t bytes_read = 0;
  std::size_t bytes = 0;
  for (auto one = slowest.rbegin(); one != slowest.rend() && bytes < page_bytes_max; ++one) {
    if (auto task = list_one(tables, request, one->second, filter, bytes_read)) {
      bytes += task->ByteSizeLong();
      *response.add_tasks() = *std::move(task);
    }
  }
}

// True if the state machine's own counters say how many tasks pass: by type, or by plan.
bool is_counted(const v1::ListTasksRequest& request, const task_filter& filter) {
  if (filter.needs_spec() || filter.has_times() || filter.has_annotations() || request.worker_id() != 0 ||
      request.array_id() != 0 || !request.queue().empty() || !request.error_group().empty())
    return false;
  if (request.waits_for_approval() || request.parent_task_id() != 0 || filter.is_limited()) return false;
  if (request.is_parked() || request.has_journal() || !request.version().empty()) return false;
  if (!request.reasons().empty() || selects_by_attempts(request) || selects_by_key(request)) return false;
  return request.plan_id() == 0 || request.type().empty();
}

// By state, whatever states are wanted.
std::vector<std::uint64_t> read_counters(const table_reader& tables, const v1::ListTasksRequest& request) {
  std::vector<std::uint64_t> by_state(v1::TaskState_ARRAYSIZE);
  if (request.plan_id() != 0) {
    v1::GetPlanStatusRequest query;
    query.set_plan_id(request.plan_id());
    const auto found = get_plan_status(tables, query);
    if (found)
      std::copy(found->plan().steps_by_state().begin(), found->plan().steps_by_state().end(), by_state.begin());
    return by_state;
  }
  const auto summary = summarize(tables);
  for (const auto& type : summary.tasks()) {
    if (!request.type().empty() && type.type() != request.type()) continue;
    for (std::size_t state = 0; state < by_state.size(); ++state)
      by_state[state] += type.by_state(static_cast<int>(state));
  }
  return by_state;
}

// As the counters do, it takes the items of an array that a worker could take now for queued tasks.
v1::TaskCounts count_tasks(const table_reader& tables, const v1::ListTasksRequest& request, task_filter& filter,
                           const id_span& ids) {
  v1::TaskCounts counts;
  counts.mutable_by_state()->Resize(v1::TaskState_ARRAYSIZE, 0);
  const auto add = [&counts](int state, std::uint64_t count) {
    counts.set_by_state(state, counts.by_state(state) + count);
    counts.set_total(counts.total() + count);
  };
  if (is_counted(request, filter)) {
    const auto by_state = read_counters(tables, request);
    for (int state = 1; state < v1::TaskState_ARRAYSIZE; ++state) {
      if (filter.is_wanted_state(state)) add(state, by_state[static_cast<std::size_t>(state)]);
    }
    return counts;
  }
  // Of a plan its steps are counted, whatever they consist of.
  const bool has_items = request.plan_id() == 0 && filter.is_wanted_state(v1::TASK_STATE_QUEUED);
  const auto source = choose_source(tables, request, filter, ids, std::nullopt);
  std::uint64_t looked_at = source->entries_read();
  std::size_t bytes_read = 0;
  const bool has_tickets = is_queue_order(request, filter);
  while (const auto candidate = source->next()) {
    if (looked_at++ + bytes_read / entry_bytes >= entries_looked_at_max) {
      counts.set_is_at_least(true);
      break;
    }
    const std::uint64_t id = has_tickets ? task_in_line(tables, candidate->task) : candidate->task;
    const auto status = read_status(tables, id);
    if (status) bytes_read += bytes_of_annotations(*status);
    if (!status || !filter.passes_in_any_state(id, *status)) continue;
    const bool is_wanted = filter.is_wanted_state(status->state());
    const std::uint32_t items = has_items ? read_startable_items(tables, *status) : 0;
    if (!is_wanted && items == 0) continue;
    if (filter.needs_spec()) {
      const auto spec = read_spec_without_payload(tables, id);
      if (spec) bytes_read += bytes_of_items(*spec);
      if (!spec || !filter.passes(id, *status, *spec)) continue;
    }
    if (is_wanted) add(status->state(), 1);
    add(v1::TASK_STATE_QUEUED, items);
  }
  return counts;
}

constexpr std::size_t error_groups_max = 100;
constexpr std::size_t error_text_bytes_max = 1024;
constexpr int error_plans_max = 3;

// Counts the plan of a failed step, and names it if it is among the first.
void add_failed_plan(const table_reader& tables, const v1::TaskStatus& step_status, v1::ErrorGroup& group) {
  group.set_plan_count(group.plan_count() + 1);
  if (group.plans_size() == error_plans_max) return;
  auto& failed = *group.add_plans();
  failed.set_plan_id(step_status.plan_id());
  if (const auto plan = read_plan(tables, step_status.plan_id())) failed.set_name(plan->name());
  if (const auto step = read_step(tables, step_status.plan_id(), step_status.step_index()))
    failed.set_step_name(step->name());
}

// The first task of a group describes it.
void add_to_error_group(std::uint64_t task, const v1::TaskStatus& status, const listed_failure& failure,
                        v1::ErrorGroup& group) {
  if (group.count() == 0) {
    group.set_reason(failure.reason);
    group.set_message(std::string{cut_utf8(failure.text.whole(), error_text_bytes_max)});
    group.set_task_id(task);
    group.set_first_unix_ms(failure.unix_ms);
  }
  group.set_count(group.count() + 1);
  group.set_first_unix_ms(std::min(group.first_unix_ms(), failure.unix_ms));
  for (const v1::FirstFailure& first : status.first_failures()) {
    if (first.error_group() == (failure.retried != nullptr ? failure.retried->error_group() : group.id()))
      group.set_first_unix_ms(std::min(group.first_unix_ms(), first.unix_ms()));
  }
  group.set_last_unix_ms(std::max(group.last_unix_ms(), failure.unix_ms));
  if (failure.retried == nullptr) return;
  if (status.state() == v1::TASK_STATE_COMPLETED) {
    group.set_recovered(group.recovered() + 1);
  } else {
    group.set_retrying(group.retrying() + 1);
  }
}

// The newest of the failed tasks that pass, by what they failed with.
void group_errors(const table_reader& tables, const v1::ListTasksRequest& request, std::int64_t began_unix_ms,
                  const id_span& ids, v1::ListTasksResponse& response) {
  v1::ListTasksRequest failed = request;
  failed.clear_states();
  task_filter filter{tables, failed, began_unix_ms};
  filter.limit_to(request.caller());
  error_grouping errors{tables};
  std::map<std::string, v1::ErrorGroup> groups;
  std::set<std::pair<std::string, std::uint64_t>> plans_of_groups;
  const bool with_retried = request.with_retried();
  const auto add = [&](std::uint64_t task, const v1::TaskStatus& status) {
    const auto failure = listed_failure_of(status, with_retried);
    // What is wrong with a plan whose step has failed is told by the step.
    if (!failure || (failure->reason == v1::REASON_PLAN_FAILED && request.type().empty())) return;
    const std::string id = errors.group_of(status, with_retried);
    v1::ErrorGroup& group = groups[id];
    group.set_id(id);
    group.set_type(errors.type_of(status));
    add_to_error_group(task, status, *failure, group);
    if (status.plan_id() != 0 && filter.may_show_plan(status.plan_id()) &&
        plans_of_groups.emplace(id, status.plan_id()).second)
      add_failed_plan(tables, status, group);
  };
  const auto add_all = [&](std::unique_ptr<task_source> candidates) {
    const auto source = narrow_by_labels(tables, std::move(candidates), request.labels(), /*newest_first=*/true);
    const auto left_out = visit_matches(tables, *source, filter, add);
    if (left_out) response.set_are_error_groups_partial(true);
    return left_out;
  };
  // Retried tasks have no index. Where their search ends, the indexes still lead to those that have failed or wait.
  std::optional<std::uint64_t> last = ids.last;
  const auto all = request.is_parked() ? parked_tasks : tasks_in_range;
  if (with_retried) last = add_all(all(tables, ids.first, ids.last, /*newest_first=*/true));
  if (last) add_all(tasks_with_failures(tables, ids.first, *last, /*newest_first=*/true, with_retried));
  std::vector<v1::ErrorGroup> sorted;
  for (auto& [id, group] : groups) sorted.push_back(std::move(group));
  std::stable_sort(sorted.begin(), sorted.end(), [](const v1::ErrorGroup& left, const v1::ErrorGroup& right) {
    return left.count() > right.count();
  });
  if (sorted.size() > error_groups_max) sorted.resize(error_groups_max);
  for (auto& group : sorted) *response.add_error_groups() = std::move(group);
}

/// The filter takes `label_contains` as its first label, without a key. Page tokens hash that form.
void move_label_search_to_labels(v1::ListTasksRequest& request) {
  if (request.label_contains().empty()) return;
  auto& labels = *request.mutable_labels();
  labels.Add()->set_value(request.label_contains());
  std::rotate(labels.pointer_begin(), labels.pointer_end() - 1, labels.pointer_end());
  request.clear_label_contains();
}

}  // namespace

result<v1::ListTasksResponse> list_tasks(const table_reader& tables, const v1::ListTasksRequest& asked,
                                         std::int64_t now_unix_ms) {
  v1::ListTasksRequest request = asked;
  move_label_search_to_labels(request);
  const auto limit = checked_limit(request.limit(), 100, 1000);
  if (!limit) return limit.failure();
  if (auto checked = check_filter(request, /*allows_label_search=*/true); !checked) return checked.failure();
  if (request.slowest_first()) {
    if (!request.page_token().empty())
      return error{errc::invalid_argument, "slowest_first lists only one page; raise the limit instead", "page_token"};
    request.set_newest_first(true);  // so that it examines the recent tasks
  }
  const auto token = decode_page_token(request);
  if (!token) return token.failure();
  auto ids = find_span(tables, request);
  if (!ids) return ids.failure();
  narrow_by_keys(tables, request, now_unix_ms, *ids);

  v1::ListTasksResponse response;
  const std::int64_t began_unix_ms = *token ? (*token)->began_unix_ms : now_unix_ms;
  task_filter filter{tables, request, began_unix_ms};
  filter.limit_to(request.caller());
  if (request.with_counts()) *response.mutable_counts() = count_tasks(tables, request, filter, *ids);
  if (request.with_error_groups()) group_errors(tables, request, began_unix_ms, *ids, response);
  std::optional<page_position> behind;
  if (*token) behind = (*token)->behind;
  if (behind && !is_queue_order(request, filter)) {
    // Nothing can come before 0 or after the largest id.
    if (behind->task == (request.newest_first() ? 0 : ~std::uint64_t{0})) return response;
    if (request.newest_first()) {
      ids->last = std::min(ids->last, behind->task - 1);
    } else {
      ids->first = std::max(ids->first, behind->task + 1);
    }
  }
  const auto source = choose_source(tables, request, filter, *ids, behind);
  if (request.slowest_first())
    fill_with_slowest(tables, request, *source, filter, *limit, response);
  else if (const auto end = fill_page(tables, request, *source, filter, *limit, response))
    response.set_next_page_token(encode_page_token(request, {*end, began_unix_ms}));
  return response;
}

}  // namespace hive::core
