#include "core/steps/step_values.hpp"

#include <algorithm>
#include <charconv>
#include <set>
#include <string>
#include <utility>

#include "base/argument_limits.hpp"
#include "base/task_scope.hpp"
#include "core/admission/admission.hpp"
#include "core/admission/plan_units.hpp"
#include "core/expr/expression.hpp"
#include "core/expr/json.hpp"
#include "core/expr/json_template.hpp"
#include "core/expr/process_template.hpp"
#include "core/expr/text_template.hpp"
#include "core/files/step_files.hpp"
#include "core/files/step_inputs.hpp"
#include "core/plan_documents/skipped_links.hpp"
#include "core/plan_validation/secret_rules.hpp"
#include "core/plan_validation/step_rules.hpp"
#include "core/plan_validation/strict_refusal.hpp"
#include "core/plan_validation/strict_rules.hpp"
#include "core/queries/scoped_files.hpp"
#include "core/scope/carried_inputs.hpp"
#include "core/scope/fingerprints.hpp"
#include "core/tasks/item_depth.hpp"
#include "core/tasks/task_creation.hpp"
#include "core/tasks/task_rows.hpp"
#include "core/validation/limit_checks.hpp"
#include "core/validation/scoped_steps.hpp"
#include "core/validation/text_rules.hpp"

namespace hive::core {
namespace {

error in_field(const error& failure, std::string field) { return {failure.code, failure.message, std::move(field)}; }

result<bool> to_bool(const result<expr::value>& value, const char* field) {
  if (!value) return value.failure();
  if (value->is_bool()) return value->as_bool();
  return error{errc::invalid_argument, "must be true or false, got " + std::string{value->type_name()}, field};
}

result<void> set_priority(const std::string& text, v1::TaskSpec& spec) {
  std::int32_t priority = 0;
  const auto [end, failure] = std::from_chars(text.data(), text.data() + text.size(), priority);
  if (failure != std::errc{} || end != text.data() + text.size())
    return invalid("priority", "must be a 32-bit integer, got " + in_quotes(text));
  spec.set_priority(priority);
  return {};
}

/// A payload records the inputs whose paths it has edited. Items and results cannot, so no key would cover those
/// inputs.
result<void> check_edited_paths(const context& on, const plan_record& plan, const std::string& edited,
                                const expr::list& values) {
  if (edited.empty() || !plan.status.tracks_lineage()) return {};
  const known_inputs known{on.tables, plan.status};
  const std::string path = known.find_in(edited).empty() ? "" : known.find_uncovered(values);
  if (path.empty()) return {};
  return error{errc::invalid_argument,
               "edits the path of an external input, and the cache cannot tell which input " + in_quotes(path) +
                   " stands for; edit the path in the step that reads it, or declare its folder as `external`",
               {}};
}

/// Whether the items, or an axis of a matrix, are an external input instead of a list.
bool lists_external_input(const known_inputs& known, const v1::FanOut& filled) {
  const auto is_input = [&known](const std::string& json) {
    return json.starts_with('"') && !known.find_in(json).empty();
  };
  return is_input(filled.items()) || std::ranges::any_of(filled.axes(), is_input, &v1::FanOut::Axis::values);
}

/// The worker that ran the step, or the earlier step whose result it reuses. 0: none did, or that step has been purged.
std::uint64_t find_worker_of_step(const context& on, task_id step) {
  constexpr int reruns_max = 64;
  auto status = load_status(on, step);
  for (int i = 0; status && status->reused_task_id() != 0 && i < reruns_max; ++i)
    status = load_status(on, task_id{status->reused_task_id()});
  return status ? status->worker_id() : 0;
}

}  // namespace

std::optional<error> place_task(context& on, const v1::PlanStep& step, v1::TaskStatus& status,
                                const v1::TaskSpec& spec) {
  if (!step.has_placement()) return change_signature(on, status, spec);
  const bool is_counted = status.state() != v1::TASK_STATE_UNSPECIFIED;  // by its type
  if (is_counted) count_task(on, status, -1);
  auto failure = change_signature(on, status, spec);
  if (is_counted) count_task(on, status, 1);
  if (failure) return failure;
  status.set_priority(spec.priority());
  status.set_has_limits(!spec.limits().empty() || spec.has_fairness());
  return std::nullopt;
}

result<expr::value> step_values::evaluate(const std::string& expression, const char* field) {
  const auto parsed = expr::expression::parse(expression);
  if (!parsed) return in_field(parsed.failure(), field);
  auto value = parsed->evaluate(scope_, cost_);
  if (!value) return in_field(value.failure(), field);
  return value;
}

result<bool> step_values::holds(const std::string& condition, const char* field) {
  return to_bool(evaluate(condition, field), field);
}

result<void> step_values::decide_failure(const v1::PlanStep& step, v1::TaskStatus& status) {
  if (step.failure_condition().empty()) return {};
  const auto value = evaluate(step.failure_condition(), "allow_failure");
  const result<bool> is_allowed = value && value->is_null() ? result<bool>{false} : to_bool(value, "allow_failure");
  status.set_allows_failure(is_allowed && *is_allowed);
  return is_allowed ? result<void>{} : is_allowed.failure();
}

result<void> step_values::fill(v1::PlanStep& step, v1::TaskStatus& status) {
  if (!step.has_templates() && !step.has_placement()) return {};
  const std::uint32_t index = status.step_index();
  const task_id id = step_task(plan_, index);
  v1::TaskSpec spec = require_spec(on_, id);
  if (!step.has_made_from()) {
    v1::TaskSpec& source = *step.mutable_made_from();
    source.set_title(spec.title());
    source.set_payload(spec.payload());
    if (has_requirement_templates(spec)) copy_requirements(spec, source);
    copy_placement(step.placement(), spec, source);
  }
  restore_templates(step, spec);
  const bool has_requirements = has_requirement_templates(step.made_from());
  if (auto filled = fill(step, spec); !filled) return filled;
  const bool needs_other_workers =
      std::any_of(spec.input_files().begin(), spec.input_files().end(),
                  [](const v1::FileInput& input) { return input.file().has_parts() || input.is_derived(); });
  if (has_requirements || step.has_placement() || needs_other_workers || !spec.files().empty()) {
    if (auto failure = place_task(on_, step, status, spec)) return *failure;
  }
  replace_spec(on_, id, spec);
  note_items_read(status);
  replace_message(on_, table::plan_step, step_key(plan_.id, index), step);
  return {};
}

result<void> step_values::fill(const v1::PlanStep& step, v1::TaskSpec& spec) {
  const std::string source = step.has_templates() ? spec.payload() : std::string{};
  if (step.has_templates()) {
    if (auto filled = fill_templates_and_files(step, spec); !filled) return filled;
  }
  if (step.has_placement()) {
    if (auto placed = fill_placement(step.placement(), spec); !placed) return without_own_name(placed.failure());
    if (const std::string& name = step.placement().same_worker_as(); !name.empty()) {
      const auto index = on_.tables.get(table::plan_step_name, step_name_key(plan_.id, name));
      const std::uint64_t worker = index ? find_worker_of_step(on_, step_task(plan_, read_u32(*index, 0))) : 0;
      spec.set_required_worker_id(step.placement().is_same_worker_soft() ? 0 : worker);
      spec.set_preferred_worker_id(step.placement().is_same_worker_soft() ? worker : 0);
    }
  }
  if (!step.takes_fingerprints() && (step.has_templates() || step.has_placement())) {
    result<void> made = make_task_strict(spec, on_.state.limits);
    if (made) made = guard_task(spec, /*is_filled=*/true, on_.state.limits);
    if (!made) return without_own_name(made.failure());
  }
  if (auto allowed = check_scope(step, spec); !allowed) return allowed;
  return step.has_templates() ? keep_own_secrets(source, spec) : result<void>{};
}

result<void> step_values::fill_templates_and_files(const v1::PlanStep& step, v1::TaskSpec& spec) {
  scope_.take_null_text();  // by the condition
  // The inputs come first, because the command needs their paths.
  result<void> filled = fill_input_files(on_, scope_, cost_, spec);
  if (filled) filled = check_null_text("files");
  if (filled) filled = fill_templates(spec, step.sub_plan() != 0, is_process(step, spec));
  return filled ? fill_files(on_, scope_, cost_, spec) : filled;
}

result<void> step_values::check_scope(const v1::PlanStep& step, const v1::TaskSpec& filled) const {
  if (!plan_.spec.has_scope()) return {};
  const v1::TaskScope& scope = plan_.spec.scope();
  auto denied = runs_on_worker(step, filled) ? check_in_scope(scope, filled.type(), filled.queue(), {}) : std::nullopt;
  if (!denied) denied = check_computed_files(on_.tables, plan_.id.value, plan_.spec, files_named_in(filled), "payload");
  return denied ? result<void>{*denied} : result<void>{};
}

result<void> step_values::check_files_in(std::string_view json, const char* field) const {
  if (!plan_.spec.has_scope()) return {};
  tree_set trees;
  add_possible_mentions(json, trees);
  const auto denied = check_computed_files(on_.tables, plan_.id.value, plan_.spec, trees, field);
  return denied ? result<void>{*denied} : result<void>{};
}

result<void> step_values::keep_own_secrets(const std::string& source, v1::TaskSpec& spec) {
  if (spec.type() != "process") return {};
  auto kept = with_own_secrets_only(source, plan_.spec.arguments(), *spec.mutable_payload(), cost_);
  return kept ? kept : in_field(kept.failure(), "payload");
}

result<void> step_values::fill_placement(const v1::StepPlacement& placement, v1::TaskSpec& spec) {
  const auto value_of = [this](const std::string& text, const char* field) {
    return text.empty() ? result<std::optional<std::string>>{std::optional<std::string>{}} : fill_text(text, field);
  };
  const auto type = value_of(placement.type(), "type");
  const auto queue = value_of(placement.queue(), "queue");
  const auto priority = value_of(placement.priority(), "priority");
  const auto fairness = value_of(placement.fairness_key(), "fairness");
  for (const auto* value : {&type, &queue, &priority, &fairness}) {
    if (!*value) return value->failure();
  }
  v1::TaskSpec placed;
  copy_placement(placement, spec, placed);
  placed.set_type(type->value_or(spec.type()));
  if (placed.type() == undecided_type) return invalid("type", "is null, and the step has no default type");
  if (auto checked = check_name(placed.type(), on_.state.limits.name_bytes_max, "type"); !checked) return checked;
  if (*queue) placed.set_queue(**queue);
  if (*priority) {
    if (auto set = set_priority(**priority, placed); !set) return set;
  }
  if (*fairness) {
    placed.mutable_fairness()->set_key(**fairness);
    placed.mutable_fairness()->set_weight(placement.fairness_weight());
  }
  if (auto checked = normalize_limit_uses(placed, on_.state.limits, {}); !checked) return checked;
  copy_placement(placement, placed, spec);
  return {};
}

bool step_values::is_process(const v1::PlanStep& step, const v1::TaskSpec& spec) {
  if (step.placement().type().empty()) return spec.type() == "process";
  const auto type = fill_text(step.placement().type(), "type");  // fill_placement() reports an error
  return type && type->value_or(spec.type()) == "process";
}

result<std::string> step_values::fill_payload(v1::TaskSpec& spec, bool is_process) {
  if (!is_process) return expr::fill_json_template(spec.payload(), scope_, cost_);
  command_scope command{on_, scope_, spec};
  return expr::fill_process_template(spec.payload(), command, cost_, on_.has(feature::shell_groups));
}

result<void> step_values::check_null_text(const char* field) {
  constexpr std::size_t source_bytes_max = 100;
  const std::string source = scope_.take_null_text();
  if (source.empty()) return {};
  const std::string problem = "a null becomes empty text at " + in_quotes(cut_text(source, source_bytes_max)) +
                              ", which can leave a wrong path; give it a default, skip the step with `if`, or write "
                              "X == null ? '' : X";
  return error{errc::invalid_argument, problem, field};
}

void step_values::note_items_read(v1::TaskStatus& status) {
  std::set<std::string> carried = scope_.take_carried();
  if (carried.empty() || !status.lineage().has_inputs()) return;
  // A step has just noted what its needs carry. An item has only what it noted here the last time.
  if (!is_item(status)) carried.insert(status.lineage().inputs().received());
  status.mutable_lineage()->mutable_inputs()->set_received(combine_inputs(carried));
}

result<void> step_values::fill_templates(v1::TaskSpec& spec, bool is_sub_plan, bool is_process) {
  if (!cost_.spend_bytes(2 * spec.payload().size())) return in_field(expr::out_of_work(cost_), "payload");
  const auto title = expr::text_template::parse(spec.title());
  if (!title) return in_field(title.failure(), "title");
  const auto title_value = title->evaluate(scope_, cost_);
  if (!title_value) return in_field(title_value.failure(), "title");
  scope_.take_edited();  // only the payload counts
  scope_.take_null_text();
  const auto payload = fill_payload(spec, is_process);
  if (!payload) return in_field(payload.failure(), "payload");
  if (auto checked = check_null_text("payload"); !checked) return checked;
  // The payload of a step that runs a sub-plan is that plan's arguments.
  const std::uint64_t bytes_max = is_sub_plan && are_large_arguments(payload->size())
                                      ? plan_arguments_bytes_max
                                      : on_.state.limits.payload_bytes_max;
  if (payload->size() > bytes_max) {
    return error{errc::resource_exhausted,
                 "has " + std::to_string(payload->size()) + " bytes once its templates are filled in; at most " +
                     std::to_string(bytes_max) + " are allowed",
                 "payload"};
  }
  spec.set_title(std::string{cut_text(expr::to_text(*title_value), on_.state.limits.title_bytes_max)});
  spec.set_payload(*payload);
  // A text that was made from an input's path, such as the prefix of an index, still stands for that input.
  spec.set_checked_inputs(write_input_list(known_inputs{on_.tables, plan_.status}.find_in(scope_.take_edited())));
  return has_requirement_templates(spec) ? fill_requirements(spec) : result<void>{};
}

result<std::optional<std::string>> step_values::fill_text(const std::string& text, const char* field) {
  const auto parsed = expr::text_template::parse(text);
  if (!parsed) return in_field(parsed.failure(), field);
  const auto value = parsed->evaluate(scope_, cost_);
  if (!value) return in_field(value.failure(), field);
  if (value->is_null()) return std::optional<std::string>{};
  return std::optional{expr::to_text(*value)};
}

result<void> step_values::fill_requirements(v1::TaskSpec& spec) {
  std::set<std::string> names;
  for (const std::string& name : spec.required_capabilities()) {
    auto filled = fill_text(name, "requires");
    if (!filled) return filled.failure();
    if (*filled) names.insert(**std::move(filled));
  }
  spec.mutable_required_capabilities()->Assign(names.begin(), names.end());
  // A null leaves the entry out.
  const auto fill_values = [this](label_pairs& pairs, const char* field) -> result<void> {
    label_pairs kept;
    for (const v1::Label& pair : pairs) {
      auto filled = fill_text(pair.value(), field);
      if (!filled) return filled.failure();
      if (!*filled) continue;
      v1::Label& added = *kept.Add();
      added.set_key(pair.key());
      added.set_value(**std::move(filled));
    }
    pairs = std::move(kept);
    return {};
  };
  for (const requirement_map& map : requirement_maps) {
    if (auto filled = fill_values(*(spec.*map.change)(), map.key); !filled) return filled;
  }
  for (v1::ResourceVariant& variant : *spec.mutable_resource_variants()) {
    if (auto filled = fill_values(*variant.mutable_resources(), "resources"); !filled) return filled;
  }
  if (auto checked = check_resources(spec, /*allows_templates=*/false); !checked) return checked;
  for (v1::LimitUse& use : *spec.mutable_limits()) {
    auto filled = fill_text(use.key(), "limits");
    if (!filled) return filled.failure();
    use.set_key(filled->value_or(std::string{}));
  }
  merge_limit_uses(*spec.mutable_limits());
  // Only now is it known which keys they are.
  leave_out_outer_limits(plan_.spec, *spec.mutable_limits());
  core_limits limits = on_.state.limits;  // fill_templates() has checked the payload, which may be large arguments
  limits.payload_bytes_max = std::max<std::uint64_t>(limits.payload_bytes_max, spec.payload().size());
  auto failure = check_spec(limits, spec, {});
  if (!failure) failure = check_asks(on_, spec, {});
  if (!failure) return {};
  const std::string& field = failure->field;
  return in_field(*failure, field.starts_with("required") ? "requires"
                            : field.starts_with("limits") ? "limits"
                                                          : "worker_labels");
}

result<void> step_values::fill_json(std::string& json, const char* field) {
  if (json.empty()) return {};
  scope_.take_null_text();  // by the condition
  auto filled = expr::fill_json_template(json, scope_, cost_, expr::whole_double::stored);
  if (!filled) return in_field(filled.failure(), field);
  if (auto checked = check_null_text(field); !checked) return checked;
  json = *std::move(filled);
  return check_files_in(json, field);
}

result<item_values> step_values::list(const v1::FanOut& fan_out) {
  v1::FanOut made = fan_out;
  scope_.take_edited();  // by the condition
  result<void> filled = fill_json(*made.mutable_items(), "foreach");
  if (filled) {
    const std::string links = describe_skipped_links(made.items(), stored_listings(on_.tables));
    if (!links.empty()) return strict_refusal(links, "foreach");
  }
  if (filled) filled = list_files_as_items(on_, *made.mutable_items());
  if (filled && made.items().starts_with(R"("/)")) {
    if (auto paths = listed_files(on_.tables, plan_.status, expr::to_text(expr::read_json_or_null(made.items()))))
      made.set_items(expr::write_json(expr::value{*std::move(paths)}));
  }
  // The files of a large folder take more room than an expression can produce.
  if (made.items().size() > expr::budget::result_bytes_max) cost_.widen();
  for (auto& axis : *made.mutable_axes()) {
    if (filled) filled = fill_json(*axis.mutable_values(), "foreach");
  }
  if (filled) filled = fill_json(*made.mutable_exclude(), "exclude");
  if (filled) filled = fill_json(*made.mutable_include(), "include");
  if (!filled) return filled.failure();
  auto items = with_readable_depth(list_items(made, cost_, array_owner::step));
  if (const auto denied = items && plan_.spec.has_scope() ? check_made_items(made, *items) : std::nullopt)
    return in_field(*denied, "foreach");
  if (items) {
    const auto checked = check_edited_paths(on_, plan_, scope_.take_edited(), items->list);
    if (!checked) return in_field(checked.failure(), "foreach");
    return items;
  }
  if (lists_external_input({on_.tables, plan_.status}, made)) {
    return error{errc::invalid_argument,
                 "cannot list this external input; declare the folder as a parameter with `type: external`, and "
                 "write `foreach: ${{ params.NAME }}`",
                 "foreach"};
  }
  const std::string& field = items.failure().field;
  const bool is_whole = field.empty() || field == "items";
  return error{items.failure().code, items.failure().message, is_whole ? "foreach" : "foreach." + field};
}

bool step_values::shares_large_folder(const v1::TaskSpec& spec) { return has_input_with_parts(on_, scope_, spec); }

result<std::string> step_values::evaluate_json(const std::string& expression) {
  const auto parsed = expr::expression::parse(expression);
  if (!parsed) return parsed.failure();
  const auto value = parsed->evaluate(scope_, cost_);
  if (!value) return value.failure();
  if (plan_.spec.parent_step_id() != 0) {
    const auto checked = check_edited_paths(on_, plan_, scope_.take_edited(), expr::list{*value});
    if (!checked) return checked.failure();
  }
  std::string json = expr::write_json(*value);
  if (cost_.bytes_factor != 1 && json.size() > expr::budget::result_bytes_max) return expr::result_too_large();
  if (auto allowed = check_files_in(json, ""); !allowed) return allowed.failure();
  return json;
}

}  // namespace hive::core
