// Which files the worker of a task may read.
#include <algorithm>
#include <optional>
#include <string>

#include "core/queries/file_queries.hpp"
#include "core/records/file_rows.hpp"
#include "core/records/hold_rows.hpp"
#include "core/scope/array_rows.hpp"
#include "core/tables/scans.hpp"
#include "core/validation/text_rules.hpp"

namespace hive::core {
namespace {

/// Answers questions about the holders of one tree.
class tree_holders {
 public:
  tree_holders(const table_reader& tables, std::string_view tree) : tables_(tables), tree_(tree) {}

  /// The task's spec, payload or journal, or the spec and values of its array.
  [[nodiscard]] bool has_task(std::uint64_t id, const v1::TaskStatus& status) const {
    if (has_own_rows(id)) return true;
    return views::is_item(status) && (has_rows(table::array_value, status.array_id()) ||
                                      has_own_rows(read_array(tables_, status.array_id()).task_id()));
  }

  /// The plan's own task, arguments and documents, and the results and items of its steps.
  [[nodiscard]] bool has_plan(std::uint64_t id) const {
    const auto plan = views::read_plan(tables_, id);
    if (!plan) return false;
    if (has_own_rows(id) || has_rows(table::plan, id) || has_rows(table::plan_document, id)) return true;
    const auto step = first_from(table::task_result, plan->first_step_task_id());
    if (step && *step < plan->first_step_task_id() + plan->step_count()) return true;
    return has_array_of(id, table::task_result) || has_array_of(id, table::array_value);
  }

  /// What the plan's steps have said from the start, or were given when they were decided.
  [[nodiscard]] bool has_steps_of(std::uint64_t id, const v1::PlanSpec& plan) const {
    const auto has_step = [&](table where) {
      const auto step = first_from(where, plan.first_step_task_id());
      return step && *step < plan.first_step_task_id() + plan.step_count();
    };
    return has_rows(table::plan_step, id) || has_step(table::task_spec) || has_step(table::task_payload);
  }

 private:
  /// The lowest id from `id` on that starts the key of a row which holds the tree.
  [[nodiscard]] std::optional<std::uint64_t> first_from(table where, std::uint64_t id) const {
    const std::string prefix = joined(tree_, owner_of_row(where, {}));
    const auto row = first_key(tables_, table::file_tree_use, joined(prefix, key{}.u64(id)));
    return row && row->starts_with(prefix) ? std::optional{read_u64(*row, prefix.size())} : std::nullopt;
  }
  [[nodiscard]] bool has_rows(table where, std::uint64_t id) const { return first_from(where, id) == id; }
  [[nodiscard]] bool has_own_rows(std::uint64_t id) const {
    return has_rows(table::task_spec, id) || has_rows(table::task_payload, id) || has_rows(table::journal, id);
  }

  /// Items get their ids when their array starts, so this looks at each later task or array that holds the tree.
  [[nodiscard]] bool has_array_of(std::uint64_t plan, table where) const {
    for (auto id = first_from(where, plan); id;) {
      std::uint64_t next = *id + 1;
      const auto status = views::read_status(tables_, *id);
      const std::uint64_t array_id = where == table::array_value ? *id : status ? status->array_id() : 0;
      if (const auto array = views::read_record<v1::Array>(tables_, table::array, key{}.u64(array_id))) {
        if (views::read_status(tables_, array->task_id()).value_or(v1::TaskStatus{}).plan_id() == plan) return true;
        if (*id >= array_id) next = std::max(next, array_id + array->count());
      }
      id = first_from(where, next);
    }
    return false;
  }

  const table_reader& tables_;
  std::string_view tree_;
};

}  // namespace

bool is_known_to_plan(const table_reader& tables, std::uint64_t plan, const v1::PlanSpec& spec,
                      const std::string& tree) {
  const tree_holders holders{tables, tree};
  return holders.has_steps_of(plan, spec) || holders.has_plan(plan);
}

bool is_named_by_task(const table_reader& tables, std::uint64_t task, const v1::TaskStatus& status,
                      const std::string& tree) {
  const auto belongs = [&](const std::string& hash) {
    const tree_holders holders{tables, hash};
    return holders.has_task(task, status) || (status.plan_id() != 0 && holders.has_plan(status.plan_id()));
  };
  return belongs(tree) || std::ranges::any_of(folders_with_part(tables, tree), belongs);
}

result<void> check_task_may_read(const table_reader& tables, std::uint64_t task, std::uint32_t attempt,
                                 const std::string& tree) {
  const auto status = views::read_status(tables, task);
  const bool is_held = status && status->attempt() == attempt && status->worker_id() != 0 &&
                       (status->state() == v1::TASK_STATE_LEASED || status->state() == v1::TASK_STATE_RUNNING);
  if (!is_held) {
    return error{errc::permission_denied,
                 "no worker holds attempt " + std::to_string(attempt) + " of " + to_string(task_id{task}), "task_id"};
  }
  if (!read_tree(tables, tree)) return no_such_tree(tree);
  if (is_named_by_task(tables, task, *status, tree)) return {};
  return error{errc::permission_denied, "file " + tree + " does not belong to " + to_string(task_id{task}), "tree"};
}

}  // namespace hive::core
