#include "core/rerun/step_changes.hpp"

#include <algorithm>
#include <array>
#include <optional>
#include <string_view>
#include <utility>
#include <vector>

#include "base/item_only.hpp"
#include "base/schema_fields.hpp"
#include "core/expr/expression.hpp"
#include "core/expr/json.hpp"
#include "core/expr/json_template.hpp"
#include "core/expr/process_template.hpp"
#include "core/expr/spelling.hpp"
#include "core/expr/text_template.hpp"
#include "core/plan_validation/template_references.hpp"
#include "core/records/lineage_digest.hpp"
#include "core/validation/text_rules.hpp"

namespace hive::core {
namespace {

constexpr std::string_view parameter_prefix = "params.";

/// Collects the values that expressions name, as "params.NAME", "params" or "plan.FIELD".
class named_values {
 public:
  void add_expression(const std::string& text) {
    if (text.empty()) return;
    if (const auto parsed = expr::expression::parse(text)) add(parsed->references());
  }
  void add_text(const std::string& text) {
    if (const auto parsed = expr::text_template::parse(text)) add(parsed->references());
  }
  void add_json(const std::string& json) {
    if (!expr::may_have_templates(json)) return;
    if (const auto references = expr::check_json_template(json)) add(*references);
  }
  void add_fields(const google::protobuf::Message& message) { add(template_references(message)); }

  /// Describes the first of the `changed` values that is named and begins with `prefix`; empty if there is none.
  [[nodiscard]] std::string find_in(const std::set<std::string>& changed, std::string_view prefix = {}) const {
    for (const std::string& name : changed) {
      const bool is_parameter = name.starts_with(parameter_prefix);
      const bool is_named = names_.contains(name) || (is_parameter && names_.contains("params"));
      if (!is_named || !name.starts_with(prefix)) continue;
      return (is_parameter ? "parameter " + in_quotes(name.substr(parameter_prefix.size())) : name) + " has changed";
    }
    return {};
  }

 private:
  void add(const std::vector<std::vector<std::string>>& references) {
    for (const auto& path : references) names_.insert(path.size() > 1 ? path[0] + "." + path[1] : path[0]);
  }

  std::set<std::string> names_;
};

/// The step without its payload, needs and sub-plan, and without the fields that cannot change its outcome.
v1::PlannedStep work_of_step(const v1::PlannedStep& planned) {
  v1::PlannedStep work = planned;
  keep_only_work(work);
  v1::TaskSpec& task = *work.mutable_task();
  v1::PlanStep& step = *work.mutable_step();
  task.clear_payload();
  if (step.wait().is_approval()) task.set_title(planned.task().title());  // an approval answers its prompt
  step.clear_needs();
  step.clear_has_templates();
  step.clear_fails_plan();
  step.clear_is_left_out();
  step.clear_sub_plan();
  step.clear_reuse();
  // A part without work counts as a missing one.
  task.mutable_fan_out();
  task.mutable_cache();
  step.mutable_repeat();
  step.mutable_placement();
  return work;
}

/// Why the source hashes of two steps keep the earlier result from being reused; empty if they do not.
std::string find_source_change(const v1::PlannedStep& was, const v1::PlannedStep& is) {
  const std::string& old_hash = was.task().cache().source_hash();
  const std::string& new_hash = is.task().cache().source_hash();
  if ((old_hash.starts_with(item_only_prefix) && !new_hash.starts_with(item_only_prefix)) ||
      (new_hash.starts_with(whole_list_prefix) && !old_hash.starts_with(whole_list_prefix)))
    return "its items may now read the whole list";
  const std::string_view old_source = without_lister_prefix(old_hash);
  const std::string_view new_source = without_lister_prefix(new_hash);
  return !old_source.empty() && !new_source.empty() && old_source != new_source ? "its function has changed" : "";
}

bool has_other_queue(const v1::PlannedStep& was, const v1::PlannedStep& is) {
  return was.task().queue() != is.task().queue() || was.step().placement().queue() != is.step().placement().queue();
}

/// The bytes by which a sub-plan's head is compared. Only the work counts.
std::string comparable_head(const v1::PreparedPlan& plan) {
  v1::PreparedPlan head;
  *head.mutable_head() = plan.head();
  head.set_definition(plan.definition());
  keep_only_work(*head.mutable_head());
  return head.SerializeAsString();
}

/// The bytes by which a step of a sub-plan is compared. A sub-plan is reused whole, so they also cover what a rerun
/// checks by itself for the plan's own steps.
std::string comparable_step(const v1::PreparedPlan& plan, const v1::PlannedStep& planned) {
  v1::PlannedStep kept = work_of_step(planned);
  v1::PlanStep& step = *kept.mutable_step();
  v1::TaskSpec& task = *kept.mutable_task();
  clear_hints(task);
  task.mutable_retry();  // a missing policy counts as an empty one
  task.clear_worker_features();
  task.set_payload(planned.task().payload());
  step.clear_sub_plan();
  step.clear_zone_offsets();
  step.set_has_templates(planned.step().has_templates() && expr::may_have_templates(task.payload()));
  step.set_fails_plan(planned.step().fails_plan());
  std::string bytes;
  add_sized(bytes, kept.SerializeAsString());
  for (const std::uint32_t need : planned.step().needs())
    add_sized(bytes, plan.steps(static_cast<int>(need)).step().name());
  return bytes;
}

const v1::PreparedPlan* find_document(const plan_draft& plan, std::uint32_t number) {
  const auto& documents = plan.begin.documents().plans();
  const bool exists = number != 0 && number <= static_cast<std::uint32_t>(documents.size());
  return exists ? &documents[static_cast<int>(number) - 1] : nullptr;
}

/// Nothing if the payload cannot be filled in once for the whole step, because it names the item or the round.
std::optional<std::string> filled_payload(const v1::PlannedStep& planned, plan_scope& scope) {
  const v1::TaskSpec& task = planned.task();
  if (!planned.step().has_templates()) return task.payload();
  expr::budget cost;
  auto filled = task.type() == "process" ? expr::fill_process_template(task.payload(), scope, cost)
                                         : expr::fill_json_template(task.payload(), scope, cost);
  return filled ? std::optional{*std::move(filled)} : std::nullopt;
}

named_values values_in_payload(const v1::PlannedStep& planned) {
  named_values names;
  if (planned.step().has_templates()) names.add_json(planned.task().payload());
  return names;
}

/// The values that a plan gives its expressions. A parameter is there as JSON, with the spellings of its numbers.
std::map<std::string, std::string> given_values(const v1::BeginPlan& begin, plan_scope& scope) {
  expr::map labels;
  for (const v1::Label& label : begin.document().labels()) labels[label.key()] = label.value();
  for (const v1::Label& label : begin.parent_spec().labels()) labels[label.key()] = label.value();
  std::map<std::string, std::string> values{{"plan.name", begin.document().name()},
                                            {"plan.labels", expr::write_json(expr::value{std::move(labels)})}};
  const std::array<std::string, 1> path{"params"};
  expr::budget cost;
  cost.widen();
  const auto all = scope.find(path, cost);
  if (!all) throw broken_invariant{"the arguments of a plan cannot be read: " + all.failure().message};
  for (const auto& [name, value] : all->what.as_map()) {
    const auto form = expr::has_spelled_number(value) ? expr::whole_double::stored : expr::whole_double::plain;
    values[std::string{parameter_prefix} + name] = expr::write_json(value, form);
  }
  return values;
}

v1::PlanSpec spec_with_head(v1::PlanSpec spec, const v1::PlanDocument& head) {
  spec.set_arguments(head.arguments());
  *spec.mutable_number_spellings() = head.number_spellings();
  return spec;
}

}  // namespace

bool names_any_value(const v1::TaskSpec& task, const std::set<std::string>& values) {
  named_values names;
  names.add_fields(task);
  return !names.find_in(values).empty();
}

step_changes::version::version(const table_reader& tables, const stored_plan& earlier, const plan_draft& own)
    : draft(own),
      spec(spec_with_head(earlier.spec, own.begin.document())),
      scope(tables, {earlier.id, spec, earlier.status}, earlier.status.finished_unix_ms(), nullptr) {}

step_changes::step_changes(const table_reader& tables, const stored_plan& earlier, const plan_draft& next)
    : old_(tables, earlier, earlier.draft), new_(tables, earlier, next) {
  auto was = given_values(earlier.draft.begin, old_.scope);
  for (const auto& [name, value] : given_values(next.begin, new_.scope)) {
    if (was[name] != value) changed_values_.insert(name);
    was.erase(name);
  }
  for (const auto& removed : was) changed_values_.insert(removed.first);
}

// NOLINTBEGIN(misc-no-recursion): linked documents have no cycle, and a bounded depth
step_changes::difference step_changes::compare_sub_plans(const v1::PlanStep& was, const v1::PlanStep& is) const {
  const v1::PreparedPlan* const earlier = find_document(old_.draft, was.sub_plan());
  const v1::PreparedPlan* const next = find_document(new_.draft, is.sub_plan());
  if (earlier == nullptr || next == nullptr) return earlier == next ? difference::none : difference::work;
  const auto [known, is_new] = differences_.try_emplace({was.sub_plan(), is.sub_plan()});
  if (is_new) known->second = compare_documents(*earlier, *next);
  return known->second;
}

step_changes::difference step_changes::compare_documents(const v1::PreparedPlan& earlier,
                                                         const v1::PreparedPlan& next) const {
  if (earlier.steps_size() != next.steps_size() || comparable_head(earlier) != comparable_head(next))
    return difference::work;
  std::map<std::string_view, const v1::PlannedStep*> by_name;
  for (const v1::PlannedStep& was : earlier.steps()) by_name.emplace(was.step().name(), &was);
  difference found = difference::none;
  for (const v1::PlannedStep& is : next.steps()) {
    const auto same = by_name.find(is.step().name());
    if (same == by_name.end()) return difference::work;
    const v1::PlannedStep& was = *same->second;
    if (comparable_step(earlier, was) != comparable_step(next, is) || !find_source_change(was, is).empty())
      return difference::work;
    if (has_other_queue(was, is)) found = std::max(found, difference::queue);
    found = std::max(found, compare_sub_plans(was.step(), is.step()));
  }
  return found;
}
// NOLINTEND(misc-no-recursion)

std::string step_changes::find(std::uint32_t earlier_index, std::uint32_t next_index) {
  const v1::PlannedStep& was = old_.draft.steps[earlier_index];
  const v1::PlannedStep& is = new_.draft.steps[next_index];
  const auto old_payload = filled_payload(was, old_.scope);
  const auto new_payload = filled_payload(is, new_.scope);
  const bool has_same_payload = old_payload == new_payload && (new_payload || !may_differ(earlier_index, next_index));
  const v1::PlannedStep work = work_of_step(is);
  if (!changed_values_.empty()) {
    named_values names;
    names.add_fields(work);
    for (const auto* text : {&is.step().condition(), &is.step().failure_condition(), &is.step().repeat().until()})
      names.add_expression(*text);
    std::string why = names.find_in(changed_values_);
    // Both payloads were filled in with the earlier plan's name and labels.
    if (why.empty()) why = values_in_payload(is).find_in(changed_values_, has_same_payload ? "plan." : "");
    if (!why.empty()) return why;
  }
  if (!has_same_payload || work.SerializeAsString() != work_of_step(was).SerializeAsString())
    return "its definition has changed";
  if (!old_.spec.has_guarded_inputs() && (is.task().type() == "process" || is.task().has_fan_out()))
    return "the earlier plan was stored before release 2.0";
  if (std::string why = find_source_change(was, is); !why.empty()) return why;
  return compare_sub_plans(was.step(), is.step()) == difference::work ? "its sub-plan has changed" : "";
}

bool step_changes::may_differ(std::uint32_t earlier_index, std::uint32_t next_index) const {
  const v1::PlannedStep& is = new_.draft.steps[next_index];
  return is.task().payload() != old_.draft.steps[earlier_index].task().payload() ||
         !values_in_payload(is).find_in(changed_values_).empty();
}

bool step_changes::has_moved(std::uint32_t earlier_index, std::uint32_t next_index) const {
  const v1::PlannedStep& was = old_.draft.steps[earlier_index];
  const v1::PlannedStep& is = new_.draft.steps[next_index];
  named_values names;
  names.add_text(is.step().placement().queue());
  return has_other_queue(was, is) || !names.find_in(changed_values_).empty() ||
         compare_sub_plans(was.step(), is.step()) == difference::queue;
}

}  // namespace hive::core
