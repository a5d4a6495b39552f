#pragma once

#include <cstdint>
#include <optional>
#include <set>
#include <span>
#include <string>
#include <string_view>
#include <utility>

#include "base/ids.hpp"
#include "base/result.hpp"
#include "core/expr/key_order.hpp"
#include "core/expr/scope.hpp"
#include "core/records/signature_table.hpp"
#include "core/tables/table.hpp"
#include "hive/v1/plan.pb.h"

namespace hive::core {

/// A plan as its expressions see it. What it refers to outlives it.
struct plan_view {
  plan_id id;
  const v1::PlanSpec& spec;
  const v1::PlanStatus& status;
};

/// What the expressions of a plan can name: its parameters, what became of other steps, and the plan itself. Reads the
/// tables only. While it lives, maps that its thread reads keep the order of their keys.
class plan_scope : public expr::scope {
 public:
  /// `signatures`: the machine's, which know types without a look at the tables; may be null.
  plan_scope(const table_reader& tables, const plan_view& plan, std::int64_t now_unix_ms,
             const signature_table* signatures)
      : tables_(tables), plan_(plan), now_unix_ms_(now_unix_ms), signatures_(signatures) {}

  /// Names of a step that has run from here on: output, json, exit_code, attempt and round are those of its last
  /// attempt; in the next round `last` has the first three. `own` outlives this.
  void name_attempt(const v1::TaskStatus& own, task_id id) {
    own_ = &own;
    own_id_ = id;
  }
  /// Names of an item. `item_name` and `steps.NAME.item` need its stored array.
  void name_item(expr::value item, std::uint32_t index, std::uint64_t array = 0) {
    item_ = {{std::move(item), index}};
    array_ = array;
  }

  result<found> find(std::span<const std::string> path, expr::budget& cost) override;
  /// What the items carry whose `item_files` were read since the last call; see carried_inputs.hpp.
  std::set<std::string> take_carried() { return std::exchange(carried_, {}); }
  void note_edited(const std::string& text) override {
    if (plan_.status.has_fingerprints()) edited_.append(text).push_back('\n');
  }
  /// In a plan with external inputs: the strings that expressions have edited since the last call, each on a line.
  std::string take_edited() { return std::exchange(edited_, {}); }
  void note_null_text(const std::string& source) override {
    if (null_text_.empty()) null_text_ = source;
  }
  /// The first expression since the last call whose null has become empty text; empty if there is none.
  std::string take_null_text() { return std::exchange(null_text_, {}); }
  [[nodiscard]] bool checks_comparisons() const override { return true; }

 private:
  result<found> find_parameter(std::span<const std::string> path, expr::budget& cost);
  result<found> find_step(std::span<const std::string> path, expr::budget& cost);
  result<found> find_earlier(std::span<const std::string> path, const v1::TaskStatus& source, expr::budget& cost) const;
  result<found> find_item_files(std::span<const std::string> path, task_id id, const v1::TaskStatus& source,
                                expr::budget& cost);
  result<found> find_own(std::span<const std::string> path, expr::budget& cost) const;
  result<found> find_plan(std::span<const std::string> path, expr::budget& cost) const;
  result<found> find_failed_steps(expr::budget& cost) const;
  result<expr::value> field_of_step(const v1::TaskStatus& status, task_id id, std::string_view name,
                                    expr::budget& cost) const;
  result<expr::value> field_of_array(const v1::TaskStatus& status, std::string_view name, expr::budget& cost) const;

  [[nodiscard]] v1::TaskStatus read_step_status(task_id id) const;
  [[nodiscard]] std::string name_of_step(std::uint32_t index) const;
  [[nodiscard]] std::optional<v1::TaskResult> read_result(task_id id) const;
  [[nodiscard]] std::string type_of(const v1::TaskStatus& status) const;

  const table_reader& tables_;
  plan_view plan_;
  std::int64_t now_unix_ms_;
  const signature_table* signatures_;
  expr::key_order_scope key_order_;
  const v1::TaskStatus* own_ = nullptr;
  task_id own_id_;
  std::string edited_;
  std::string null_text_;
  std::set<std::string> carried_;
  std::uint64_t array_ = 0;                                    // of the item
  std::optional<std::pair<expr::value, std::uint32_t>> item_;  // with its index
  std::optional<expr::value> parameters_;                      // parsed when one is asked for
};

}  // namespace hive::core
