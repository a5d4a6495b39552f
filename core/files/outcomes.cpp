#include "core/files/outcomes.hpp"

#include <algorithm>
#include <string>
#include <utility>

#include "core/expr/json.hpp"
#include "core/files/cache_entries.hpp"
#include "core/files/cache_key.hpp"
#include "core/files/lineage.hpp"
#include "core/records/lineage_digest.hpp"
#include "core/scope/array_rows.hpp"
#include "core/scope/carried_inputs.hpp"
#include "core/scope/item_names.hpp"
#include "core/scope/needed_runs.hpp"
#include "core/scope/step_references.hpp"
#include "core/state/plan_record.hpp"

namespace hive::core {
namespace {

/// A process's result also has its duration and standard error, which later steps do not get.
void add_result_value(context& on, const v1::TaskResult& left, lineage_digest& digest) {
  digest.add_value(left.content_type());
  if (left.content_type() != "application/vnd.hive.process-result+json") return digest.add_value(left.payload());
  expr::budget cost;
  const auto process = expr::read_json(left.payload(), cost);
  on.work_done += cost.work_done;
  if (!process) return digest.add_value(left.payload());
  for (const char* name : {"exit_code", "signal", "stdout", "stdout_base64", "stdout_truncated"})
    digest.add_value(expr::write_json(process->member(name)));
}

/// Returns true if the result has a declared output. A file in its value counts as one.
bool add_result(context& on, task_id id, lineage_digest& digest) {
  const auto left = views::read_record<v1::TaskResult>(on.tables, table::task_result, key{}.u64(id.value));
  if (!left) return false;
  add_result_value(on, *left, digest);
  bool has_output = false;
  for (const v1::NamedFile& one : left->files()) {
    if (one.name().empty()) continue;  // the value names it
    digest.add_file(one.name(), one.file().tree());
    has_output = true;
  }
  return has_output || value_holds_file(*left);
}

/// A range of a share's bytes, and so of a sum's.
struct share_section {
  std::size_t offset;
  std::size_t bytes;
};
constexpr share_section outcome_section{0, 2 * digest_half_bytes};
constexpr share_section work_section{2 * digest_half_bytes, digest_half_bytes};
constexpr share_section run_section{3 * digest_half_bytes, digest_half_bytes};
constexpr share_section carried_section{4 * digest_half_bytes, digest_half_bytes};
constexpr share_section carried_in_items_section{5 * digest_half_bytes, digest_half_bytes};

/// Empty if no member has that section.
std::string sum_of_members(const context& on, std::uint64_t array_or_plan, share_section section) {
  const std::string_view all = on.tables.get(table::cache, share_sum_row(array_or_plan)).value_or("");
  const std::string_view part = all.substr(std::min(all.size(), section.offset), section.bytes);
  return std::string{part.substr(0, part.find_last_not_of('\0') + 1)};
}

void add_members(const context& on, std::uint64_t array_or_plan, lineage_digest& digest) {
  digest.add_digest("members", sum_of_members(on, array_or_plan, outcome_section));
}

/// Whether the task's key may not describe the work that it did.
bool is_key_unreliable(const context& on, task_id id, const v1::TaskStatus& status) {
  if (status.reason() == v1::REASON_RESOLVED) return true;
  if (status.has_cache()) return !is_key_reliable(status.cache());
  if (status.reused_task_id() != 0 && !status.is_array()) return true;  // from a plan without a lineage
  if (!reported_changed_input(on, id, status).empty()) return true;
  return !is_item(status) && status.attempt() != 0 && have_needs_changed(on.tables, id, status);
}

/// The rounds of a counted loop are a part of its work. How often a step had to poll is not.
bool has_counted_rounds(const v1::PlanStep& step, const v1::TaskStatus& status) {
  const std::string& until = step.repeat().until();
  return status.reason() == v1::REASON_OUT_OF_ROUNDS || mentions_name(until, "round") ||
         mentions_name(until, "attempt");
}

/// A task without declared outputs may have left its work anywhere, so what it was asked to do stands for that work.
void add_own_key(context& on, task_id id, const v1::TaskStatus& status, lineage_digest& digest) {
  const bool was_passed_over = status.state() == v1::TASK_STATE_SKIPPED && status.attempt() == 0;
  if (!was_passed_over && is_key_unreliable(on, id, status)) return digest.add_value(to_string(id));
  if (was_passed_over || status.is_array()) return digest.add_digest("needs", status.lineage().needs());
  if (status.has_cache() && status.state() == v1::TASK_STATE_COMPLETED) return digest.add_value(status.cache().key());
  auto spec = views::read_spec(on.tables, id.value);
  if (!spec && is_item(status)) spec = views::read_shared_spec(on.tables, status.array_id());
  const v1::PlanStep step = require_plan_step(on, plan_id{status.plan_id()}, status.step_index());
  if (spec) digest.add_value(cache_key_of(on.tables, id, status, *spec, step).key());
  if (has_counted_rounds(step, status)) digest.add_value(std::to_string(status.round()));
  if (status.sub_plan().plan_id() != 0) add_members(on, status.sub_plan().plan_id(), digest);
}

bool declares_outputs(const context& on, task_id id, const v1::TaskStatus& status) {
  const auto spec = is_item(status) ? views::read_shared_spec(on.tables, status.array_id())
                                    : views::read_spec_without_payload(on.tables, id.value);
  return spec && !spec->outputs().empty();
}

/// If it is unknown which data a task has read, no other task carries the same.
void carry_unknown_inputs(task_id id, v1::TaskStatus& status) {
  status.mutable_lineage()->mutable_inputs()->set_carried(combine_inputs({to_string(id)}));
}

void compute_carried_inputs(const context& on, task_id id, v1::TaskStatus& status) {
  if (is_key_unreliable(on, id, status)) return carry_unknown_inputs(id, status);
  const v1::PlanStep step = require_plan_step(on, plan_id{status.plan_id()}, status.step_index());
  const v1::InputLineage own = inputs_passed_on(on.tables, id, status, step);
  const std::uint64_t owner = status.is_array() ? status.array_id() : status.sub_plan().plan_id();
  v1::InputLineage& all = *status.mutable_lineage()->mutable_inputs();
  all.set_carried(combine_inputs({own.carried(), sum_of_members(on, owner, carried_section)}));
  all.set_carried_in_items(
      combine_inputs({own.carried_in_items(), sum_of_members(on, owner, carried_in_items_section)}));
}

void compute_outcome(context& on, task_id id, v1::TaskStatus& status) {
  lineage_digest digest;
  digest.add_value(std::to_string(status.state()));
  digest.add_digest("external inputs", status.lineage().inputs().carried());
  const bool has_outputs = add_result(on, id, digest) || declares_outputs(on, id, status);
  if (status.is_array() && status.array_id() != 0) {
    digest.add_value(std::to_string(read_array(on.tables, status.array_id()).count()));
    add_members(on, status.array_id(), digest);
  }
  if (!has_outputs) add_own_key(on, id, status, digest);
  status.mutable_lineage()->set_has_outputs(has_outputs);
  status.mutable_lineage()->set_outcome(digest.finish());
}

/// Whether a task has ended without running, waiting or starting anything.
bool has_done_nothing(const context& on, const v1::TaskStatus& status) {
  const v1::PlanStep step = require_plan_step(on, plan_id{status.plan_id()}, status.step_index());
  if (status.is_array()) return status.array_id() == 0 || read_array(on.tables, status.array_id()).count() == 0;
  if (status.state() == v1::TASK_STATE_SKIPPED) return status.attempt() == 0;
  return step.needs_no_worker() && !step.has_wait() && step.sub_plan() == 0;
}

/// An array or a sub-plan stands for its members, and a task that has done nothing for its needs.
void compute_work_and_run(const context& on, task_id id, v1::TaskStatus& status) {
  const std::uint64_t owner = status.is_array() ? status.array_id() : status.sub_plan().plan_id();
  std::string runs =
      has_done_nothing(on, status) ? runs_passed_on(on.tables, id, status) : sum_of_members(on, owner, run_section);
  if (runs.empty()) return status.mutable_lineage()->set_run(own_run(id, status));
  status.mutable_lineage()->set_run(std::move(runs));
  if (status.round() != 0 || is_key_unreliable(on, id, status)) return;  // only its outcome says so
  lineage_digest work;
  work.add_value(std::to_string(status.state()));
  work.add_value(side_effects_of(on.tables, id, status));
  work.add_value(sum_of_members(on, owner, work_section));
  status.mutable_lineage()->set_work(work.finish());
}

/// Appends what the task has besides its outcome to its share. A named item adds the same wherever it stands in its
/// array.
void add_further_sections(const context& on, task_id id, const v1::TaskStatus& status, std::string& share) {
  const v1::Lineage& lineage = status.lineage();
  std::string place = std::to_string(status.step_index());
  if (is_item(status) && status.reason() != v1::REASON_INTERNAL_ERROR)
    place = item_label(on.tables, status.array_id(), static_cast<std::uint32_t>(id.value - status.array_id()));
  const auto add = [&](share_section section, const std::string& value) {
    if (value.empty()) return;
    lineage_digest digest;
    digest.add_value(place);
    digest.add_value(value);
    share.resize(section.offset);
    share += digest.finish();
  };
  add(work_section, work_done_by(lineage));
  add(run_section, recorded_run(id, status));
  add(carried_section, lineage.inputs().carried());
  add(carried_in_items_section, lineage.inputs().carried_in_items());
}

/// The outcome at its place. A later step also gets each item's value and name.
std::string share_of(const context& on, task_id id, const v1::TaskStatus& status) {
  const auto index = is_item(status) ? static_cast<std::uint32_t>(id.value - status.array_id()) : status.step_index();
  lineage_digest digest;
  digest.add_digest(std::to_string(index), status.lineage().outcome());
  if (!is_item(status) || status.reason() == v1::REASON_INTERNAL_ERROR) return digest.finish();
  const v1::Array row = read_array(on.tables, status.array_id());
  const v1::TaskStatus head = require_step(on, task_id{row.task_id()});
  const expr::value item = item_reader{on.tables, status.array_id(), row}.at(index);
  digest.add_value(item_for_key(item, head.lineage(), /*keeps_prefix=*/true));
  if (row.has_names()) digest.add_value(read_item_name(on.tables, status.array_id(), index));
  return digest.finish();
}

/// Replaces the task's recorded share in the sum of its array or sub-plan.
void replace_share(context& on, const v1::TaskStatus& status, std::string_view share) {
  const std::string row = share_sum_row(status);
  std::string sum{on.tables.get(table::cache, row).value_or("")};
  toggle_share(sum, status.lineage().share());
  toggle_share(sum, share);
  if (sum.empty()) {
    on.tables.erase(table::cache, row);
  } else {
    on.tables.put(table::cache, row, sum);
  }
}

void set_share(context& on, v1::TaskStatus& status, std::string share) {
  replace_share(on, status, share);
  status.mutable_lineage()->set_share(std::move(share));
}

}  // namespace

void record_outcome(context& on, task_id id, v1::TaskStatus& status) {
  const bool is_copied = status.reused_task_id() != 0 && !status.has_rerun() && !status.lineage().outcome().empty();
  if (!is_copied || status.reason() == v1::REASON_INTERNAL_ERROR) {
    status.mutable_lineage()->clear_work();
    status.mutable_lineage()->clear_run();
  }
  if (status.reason() == v1::REASON_INTERNAL_ERROR) {  // reading the task's rows may be what failed
    lineage_digest unknown;
    unknown.add_value(to_string(id));
    status.mutable_lineage()->set_outcome(unknown.finish());
    if (status.lineage().has_inputs()) carry_unknown_inputs(id, status);
  } else if (!is_copied) {
    if (status.lineage().has_inputs()) compute_carried_inputs(on, id, status);
    compute_outcome(on, id, status);
    compute_work_and_run(on, id, status);
  }
  if (!is_item(status) && !status.lineage().is_in_sub_plan()) return;
  std::string share = share_of(on, id, status);
  add_further_sections(on, id, status, share);
  set_share(on, status, std::move(share));
}

void copy_outcome(context& on, const v1::TaskStatus& source, task_id id, v1::TaskStatus& status) {
  status.mutable_lineage()->set_is_hermetic(true);
  status.mutable_lineage()->set_work(source.lineage().work());
  status.mutable_lineage()->set_run(source.lineage().run());
  status.mutable_lineage()->set_outcome(source.lineage().outcome());
  status.mutable_lineage()->set_has_outputs(source.lineage().has_outputs());
  const auto plan = views::read_plan_status(on.tables, status.plan_id());
  const bool has_inputs = plan && plan->has_fingerprints();
  const bool are_inputs_new = has_inputs && !source.lineage().has_inputs();
  if (has_inputs) *status.mutable_lineage()->mutable_inputs() = source.lineage().inputs();
  if (are_inputs_new) carry_unknown_inputs(id, status);
  if (!is_item(status)) return;  // a step ends later, when its plan runs
  if (source.lineage().share().empty() || are_inputs_new) return record_outcome(on, id, status);
  set_share(on, status, source.lineage().share());
}

void forget_outcome(context& on, const v1::TaskStatus& status) {
  if (!status.lineage().share().empty()) replace_share(on, status, {});
}

}  // namespace hive::core
