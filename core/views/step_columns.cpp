#include "core/views/step_columns.hpp"

#include <algorithm>
#include <map>
#include <string>
#include <utility>

#include "core/records/record_reader.hpp"
#include "core/views/array_views.hpp"

namespace hive::core::views {
namespace {

/// An answer stays well below what a message may carry: to this come some 20 bytes a step.
constexpr std::size_t graph_bytes_max = 2U << 20U;

char digit_of(v1::TaskState state) { return static_cast<char>('0' + state); }

/// Calls `visit` with each task from `first` on that is before `end`, in order. It answers whether to go on.
template <class Visit>
void scan_statuses(const table_reader& tables, std::uint64_t first, std::uint64_t end, Visit visit) {
  v1::TaskStatus status;
  tables.scan(table::task_status, key{}.u64(first), [&](std::string_view entry, std::string_view value) {
    const std::uint64_t id = read_u64(entry, 0);
    if (id >= end) return false;
    parse_row(table::task_status, value, status);
    return visit(id, std::as_const(status));
  });
}

class column_writer {
 public:
  column_writer(const table_reader& tables, const v1::Plan& plan, v1::StepColumns& columns, std::uint32_t items_max)
      : tables_(tables), since_(plan.status().created_unix_ms()), items_max_(items_max), columns_(columns) {}

  void add(std::uint32_t index, const v1::TaskStatus& status) {
    if (status.reason() == v1::REASON_WAITS_FOR_APPROVAL) columns_.add_approvals(index);
    columns_.mutable_states()->push_back(digit_of(status.state()));
    columns_.add_started(place_of(status.started_unix_ms()));
    columns_.add_finished(place_of(status.finished_unix_ms()));
    columns_.add_workers(worker_of(status.worker_id()));
    if (status.is_array()) add_array(index, status);
  }
  void add_type(const v1::TaskStatus& status) { columns_.add_types(type_of(status.signature_id())); }

 private:
  void add_array(std::uint32_t index, const v1::TaskStatus& status) {
    v1::ArrayColumns& array = *columns_.add_arrays();
    array.set_step(index);
    auto counts = read_item_counts(tables_, status);
    if (!counts) return;
    *array.mutable_items() = *std::move(counts);
    array.set_first_item_task_id(status.array_id());
    if (items_max_ > 0 && !columns_.are_items_omitted()) add_items(array);
  }
  void add_items(v1::ArrayColumns& array) {
    const std::uint64_t first = array.first_item_task_id();
    scan_statuses(tables_, first, first + array.items().total(), [&](std::uint64_t id, const v1::TaskStatus& item) {
      if (items_read_ == items_max_) {
        columns_.set_are_items_omitted(true);
        return false;
      }
      ++items_read_;
      if (item.worker_id() == 0) return true;
      array.add_indices(static_cast<std::uint32_t>(id - first));
      array.mutable_states()->push_back(digit_of(item.state()));
      array.add_started(place_of(item.started_unix_ms()));
      array.add_finished(place_of(item.finished_unix_ms()));
      array.add_workers(worker_of(item.worker_id()));
      return true;
    });
  }
  /// Clocks may have gone back between two nodes that led.
  [[nodiscard]] std::uint64_t place_of(std::int64_t unix_ms) const {
    if (unix_ms == 0) return 0;
    return unix_ms < since_ ? 1 : static_cast<std::uint64_t>(unix_ms - since_) + 1;
  }
  std::uint32_t worker_of(std::uint64_t id) {
    if (id == 0) return 0;
    const auto [known, is_new] = workers_.emplace(id, columns_.worker_ids_size() + 1);
    if (is_new) columns_.add_worker_ids(id);
    return static_cast<std::uint32_t>(known->second);
  }
  std::uint32_t type_of(std::uint32_t signature) {
    const auto known = types_.find(signature);
    if (known != types_.end()) return known->second;
    const auto found = read_signature(tables_, signature);
    const std::string name = found ? found->type() : std::string{};
    const auto [place, is_new] = type_names_.emplace(name, columns_.type_names_size());
    if (is_new) columns_.add_type_names(name);
    return types_[signature] = static_cast<std::uint32_t>(place->second);
  }

  const table_reader& tables_;
  const std::int64_t since_;
  const std::uint32_t items_max_;  // 0: items are not wanted
  v1::StepColumns& columns_;
  std::uint32_t items_read_ = 0;
  std::map<std::uint64_t, int> workers_;
  std::map<std::uint32_t, std::uint32_t> types_;  // by signature
  std::map<std::string, int> type_names_;
};

/// Names and needs of the steps from `offset` on, as many as an answer may carry. Answers which step is the next one.
std::uint32_t add_graph(const table_reader& tables, std::uint64_t plan, std::uint32_t offset, std::uint32_t end,
                        v1::StepColumns& columns) {
  std::uint32_t next = offset;
  std::size_t bytes = 0;
  v1::PlanStep step;  // one for all: its texts keep their memory
  tables.scan(table::plan_step, key{}.u64(plan).u32(offset), [&](std::string_view entry, std::string_view value) {
    if (next == end || read_u64(entry, 0) != plan || read_u32(entry, 8) != next) return false;
    parse_row(table::plan_step, value, step);
    columns.add_names(step.name());
    columns.add_need_counts(static_cast<std::uint32_t>(step.needs_size()));
    columns.mutable_needs()->MergeFrom(step.needs());
    bytes += step.name().size() + 5 * static_cast<std::size_t>(step.needs_size());
    ++next;
    return bytes < graph_bytes_max;
  });
  if (next == offset && next < end) throw broken_invariant{"a step of the plan is missing"};
  return next;
}

}  // namespace

std::uint32_t add_columns(const table_reader& tables, const v1::Plan& plan, const v1::GetPlanStatusRequest& request,
                          std::uint32_t limit, v1::StepColumns& columns, std::uint32_t items_max) {
  const std::uint32_t offset = request.steps_offset();
  const bool with_graph = request.with_graph();
  const std::uint32_t total = plan.spec().step_count();
  const std::uint64_t first = plan.spec().first_step_task_id();
  std::uint32_t end = std::min(total, offset + limit);
  if (with_graph) end = add_graph(tables, plan.id(), offset, end, columns);
  column_writer writer{tables, plan, columns, request.with_items() ? items_max : 0};
  std::uint32_t next = offset;
  scan_statuses(tables, first + offset, first + end, [&](std::uint64_t, const v1::TaskStatus& status) {
    if (with_graph) writer.add_type(status);
    writer.add(next++, status);
    return true;
  });
  return next < total && next > offset ? next : 0;
}

std::string read_item_states(const table_reader& tables, const v1::TaskStatus& array) {
  const auto counts = read_item_counts(tables, array);
  if (!counts) return {};
  std::string states(counts->total(), '0');
  scan_statuses(tables, array.array_id(), array.array_id() + counts->total(),
                [&](std::uint64_t id, const v1::TaskStatus& item) {
                  states[id - array.array_id()] = digit_of(item.state());
                  return true;
                });
  return states;
}

}  // namespace hive::core::views
