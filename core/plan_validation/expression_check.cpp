#include "core/plan_validation/expression_check.hpp"

#include <algorithm>
#include <set>
#include <span>
#include <string>

#include "base/nearest_name.hpp"
#include "base/text.hpp"
#include "core/expr/expression.hpp"
#include "core/expr/json_template.hpp"
#include "core/expr/text_template.hpp"
#include "core/plan_validation/expression_names.hpp"
#include "core/plan_validation/item_naming.hpp"
#include "core/plan_validation/secret_rules.hpp"
#include "core/plan_validation/step_rules.hpp"
#include "core/validation/file_fields.hpp"
#include "core/validation/text_rules.hpp"

namespace hive::core {
namespace {

/// Needs that are followed for all expressions together.
constexpr std::uint64_t needs_followed_max = 50'000'000;
constexpr std::size_t suggestion_steps_max = 10'000;

using position = std::uint32_t;

std::vector<std::string> to_strings(std::span<const std::string_view> names) { return {names.begin(), names.end()}; }

result<void> check_plain(const std::string& name, const char* path) {
  if (name.find("${{") == std::string::npos) return {};
  return invalid(path, "a name cannot contain an expression");
}

/// Which steps come before which.
class ancestry {
 public:
  explicit ancestry(const plan_graph& graph) : graph_(graph) {}

  /// Whether `step` needs `other`, directly or through others. resource_exhausted if too much has been followed.
  result<bool> needs(position step, position other) {
    const auto& direct = graph_.needs[step];
    if (std::find(direct.begin(), direct.end(), other) != direct.end()) return true;
    if (index_.empty()) number_steps();
    ++round_;
    std::vector<position> open{direct};
    while (!open.empty()) {
      const position at = open.back();
      open.pop_back();
      if (at == other) return true;
      // What stands before it cannot need it.
      if (index_[at] <= index_[other] || seen_in_[at] == round_) continue;
      seen_in_[at] = round_;
      followed_ += graph_.needs[at].size();
      if (followed_ > needs_followed_max) return error{errc::resource_exhausted, {}, {}};
      open.insert(open.end(), graph_.needs[at].begin(), graph_.needs[at].end());
    }
    return false;
  }

 private:
  void number_steps() {
    index_.resize(graph_.order.size());
    seen_in_.resize(graph_.order.size());
    for (position index = 0; index < graph_.order.size(); ++index) index_[graph_.order[index]] = index;
  }

  const plan_graph& graph_;
  std::vector<position> index_;
  std::vector<std::uint64_t> seen_in_;
  std::uint64_t round_ = 0;
  std::uint64_t followed_ = 0;
};

class expression_checker {
 public:
  explicit expression_checker(const plan_graph& graph)
      : graph_(graph), ancestry_(graph), types_(types_of_names(graph.steps.head())) {
    for (const auto& parameter : graph.steps.head().parameters()) {
      if (parameter.is_secret()) secrets_.insert(parameter.name());
    }
  }

  result<void> check() {
    if (auto plain = check_plain(graph_.steps.head().name(), "name"); !plain && has_parameters()) return plain;
    for (position at = 0; at < graph_.needs.size(); ++at) {
      if (graph_.index.is_plain[at]) continue;
      if (auto checked = check_step(at); !checked) return within("steps" + index_path(at) + ".", checked.failure());
    }
    own_names_ = {};
    for (const v1::Label& output : graph_.steps.head().outputs()) {
      if (auto checked = check_expression(output.value(), nullptr, "outputs"); !checked) return checked;
    }
    return check_expression(graph_.steps.head().result(), nullptr, "result");
  }

 private:
  [[nodiscard]] bool has_parameters() const { return !graph_.steps.head().parameters().empty(); }

  result<void> check_step(position at) {
    const v1::PlanStepSpec& step = graph_.steps.step(at);
    const bool is_ruled = has_rules(step) || step.task().has_fan_out();
    // In a plan that has nothing for an expression to name, such a name is text, as it always was.
    if (auto plain = check_plain(step.name(), "name"); !plain && (is_ruled || has_parameters())) return plain;
    if (auto checked = check_step_files(step); !checked) return checked;
    if (!is_ruled) return {};
    for (const std::string& approver : step.wait().approvers()) {
      if (auto plain = check_plain(approver, "wait.approvers"); !plain) return plain;
    }
    own_names_ = {};
    if (auto checked = check_expression(step.condition(), &at, "condition"); !checked) return checked;
    const auto name = [this](const auto& names) { own_names_.insert(own_names_.end(), names.begin(), names.end()); };
    if (auto checked = check_item_keys(step); !checked) return within("task.fan_out.", checked.failure());
    name(attempt_names);
    add_item_names(step.task());
    if (auto checked = check_expression(step.repeat().until(), &at, "repeat.until"); !checked) return checked;
    if (auto checked = check_expression(step.retry_condition(), &at, "retry_condition"); !checked) return checked;
    own_names_ = {};
    if (auto checked = check_fan_out(step.task().fan_out(), at, "task.fan_out."); !checked) return checked;
    add_item_names(step.task());
    if (auto checked = check_expression(step.failure_condition(), &at, "failure_condition"); !checked) return checked;
    if (step.has_repeat()) name(round_names);
    return check_fields(step, at);
  }

  result<void> check_item_keys(const v1::PlanStepSpec& step) const {
    for (const std::string& name : step.task().fan_out().items_of()) {
      const auto found = graph_.index.positions.find(name);
      if (found == graph_.index.positions.end() ||
          std::find(step.needs().begin(), step.needs().end(), name) == step.needs().end())
        return invalid("items_of", "the step takes the items of " + in_quotes(name) + ": add it to needs");
      if (!graph_.index.has_items[found->second])
        return invalid("items_of", "step " + in_quotes(name) + " has no items; use foreach to go through its output");
    }
    return check_item_names(step, graph_.steps.head());
  }

  void add_item_names(const v1::TaskSpec& task) {
    if (!task.has_fan_out()) return;
    own_names_.insert(own_names_.end(), item_names.begin(), item_names.end());
    sources_.assign(task.fan_out().items_of().begin(), task.fan_out().items_of().end());
    const bool has_names = !task.fan_out().name_by().empty() || !task.fan_out().group_by().empty();
    if (has_names || !sources_.empty()) own_names_.emplace_back("item_name");
  }

  result<void> check_fields(const v1::PlanStepSpec& step, position at) {
    const auto check = [this, &at](const auto& reference) { return fault_of(reference, &at); };
    for (const auto& [name, text] : templates_of(step.placement())) {
      if (text->empty()) continue;
      if (auto checked = check_text(*text, check, std::string{"placement."} + name); !checked) return checked;
    }
    if (!step.has_templates()) return {};
    if (auto checked = check_text(step.task().title(), check, "task.title"); !checked) return checked;
    for (int i = 0; i < step.task().input_files_size(); ++i) {
      const std::string path = "task.input_files" + index_path(i) + ".source";
      if (auto checked = check_text(step.task().input_files(i).source(), check, path); !checked) return checked;
    }
    if (auto checked = check_output_templates(step.task(), check); !checked) return checked;
    if (auto checked = check_requirements(step.task(), check, "task."); !checked) return checked;
    const bool is_json =
        step.task().content_type().empty() || step.task().content_type().find("json") != std::string::npos;
    if (step.task().payload().empty() || (!is_json && !expr::may_have_templates(step.task().payload()))) return {};
    const std::string payload = secrets_.empty() ? step.task().payload() : without_variables(step);
    const auto checked = expr::check_json_template(payload, check, types_);
    return checked ? result<void>{} : invalid("task.payload", checked.failure().message);
  }

  result<void> check_output_templates(const v1::TaskSpec& task, const expr::reference_check& check) {
    for (int i = 0; i < task.outputs_size(); ++i) {
      const std::string& text = task.outputs(i).path_template();
      if (text.empty()) continue;
      const std::string field = "task.outputs" + index_path(i) + ".path_template";
      if (auto checked = check_text(text, check, field); !checked) return checked;
      // The text around the expressions may be wrong whatever their values are.
      const auto parsed = expr::text_template::parse(text);
      std::string shape;
      for (const auto& part : parsed->parts()) shape += part.text + (part.embedded.empty() ? "" : "${{ }}");
      if (auto checked = normalize_output_path(shape, task.outputs(i).is_glob(), field); !checked) return checked;
    }
    return {};
  }

  result<void> check_text(const std::string& text, const expr::reference_check& check, const std::string& path) {
    const auto parsed = expr::text_template::parse(text);
    if (!parsed) return invalid(path, parsed.failure().message);
    const auto checked = parsed->check_references(check, types_);
    return checked ? result<void>{} : invalid(path, checked.failure().message);
  }

  result<void> check_requirements(const v1::TaskSpec& task, const expr::reference_check& check,
                                  const std::string& path) {
    if (!has_requirement_templates(task)) return {};
    for (int i = 0; i < task.required_capabilities_size(); ++i) {
      const std::string& name = task.required_capabilities(i);
      if (auto checked = check_text(name, check, path + "required_capabilities" + index_path(i)); !checked)
        return checked;
    }
    const auto check_values = [&](const auto& pairs, const std::string& field,
                                  bool is_indexed = false) -> result<void> {
      for (int i = 0; i < pairs.size(); ++i) {
        const std::string entry = is_indexed ? index_path(i) : "." + pairs[i].key();
        if (auto checked = check_text(pairs[i].value(), check, path + field + entry); !checked) return checked;
      }
      return {};
    };
    for (const requirement_map& map : requirement_maps) {
      if (auto checked = check_values((task.*map.read)(), map.field, map.is_indexed); !checked) return checked;
    }
    for (int i = 0; i < task.resource_variants_size(); ++i) {
      auto checked = check_values(task.resource_variants(i).resources(), "resource_variants" + index_path(i));
      if (!checked) return checked;
    }
    for (int i = 0; i < task.limits_size(); ++i) {
      auto checked = check_text(task.limits(i).key(), check, path + "limits" + index_path(i) + ".key");
      if (!checked) return checked;
    }
    return {};
  }

  [[nodiscard]] std::string without_variables(const v1::PlanStepSpec& step) const {
    if (step.has_sub_plan()) {
      return without_secret_arguments(step.task().payload(),
                                      [this](const std::string& name) { return secrets_.contains(name); });
    }
    if (step.task().type() != "process") return step.task().payload();
    return without_secret_variables(step.task().payload(),
                                    [this](const std::string& name) { return secrets_.contains(name); });
  }

  result<void> check_fan_out(const v1::FanOut& fan_out, position at, const std::string& path) {
    const auto check = [this, &at](const auto& reference) { return fault_of(reference, &at); };
    const auto check_one = [&](const std::string& json, const std::string& field) -> result<void> {
      if (json.empty()) return {};
      const auto checked = expr::check_json_template(json, check, types_);
      return checked ? result<void>{} : invalid(path + field, checked.failure().message);
    };
    if (auto checked = check_one(fan_out.items(), "items"); !checked) return checked;
    for (int i = 0; i < fan_out.axes_size(); ++i) {
      auto checked = check_one(fan_out.axes(i).values(), "axes" + index_path(i) + ".values");
      if (!checked) return checked;
    }
    if (auto checked = check_one(fan_out.exclude(), "exclude"); !checked) return checked;
    return check_one(fan_out.include(), "include");
  }

  /// `step`: whose condition it is; nullptr: it is the result, which may name all.
  result<void> check_expression(const std::string& text, const position* step, const std::string& path) {
    if (text.empty()) return {};
    const auto parsed = expr::expression::parse(text);
    if (!parsed) return invalid(path, parsed.failure().message);
    const auto checked = parsed->check_references([&](const auto& reference) { return fault_of(reference, step); });
    if (!checked) return invalid(path, checked.failure().message);
    const auto type = parsed->check_types(types_);
    if (!type) return invalid(path, type.failure().message);
    if (step == nullptr || type->is_null() || type->is_bool()) return {};
    return invalid(path, "must be true or false, got " + std::string{type->type_name()});
  }

  std::string fault_of(const std::vector<std::string>& reference, const position* step) {
    const std::string& root = reference.front();
    if (root == "params") return parameter_fault(reference);
    if (root == "steps") return step_fault(reference, step);
    // Only a plan that has labels waits for the level of the rules that knows the name.
    if (root == "plan" && reference.size() > 1 && reference[1] == "labels" && graph_.steps.head().labels().empty())
      return "the plan has no labels";
    if (root == "plan") return field_fault(reference, 1, plan_fields, "plan");
    if (std::find(own_names_.begin(), own_names_.end(), root) != own_names_.end()) return {};
    std::vector<std::string> names = to_strings(expression_roots);
    names.insert(names.end(), own_names_.begin(), own_names_.end());
    return "there is no '" + root + "' here" + did_you_mean(root, names) + "; the available names are " + join(names);
  }

  std::string parameter_fault(const std::vector<std::string>& reference) const {
    if (reference.size() < 2)
      return secrets_.empty() ? std::string{}
                              : "params cannot be used as a whole, because it contains secrets; use params.NAME";
    std::vector<std::string> names;
    for (const auto& parameter : graph_.steps.head().parameters()) names.push_back(parameter.name());
    if (secrets_.contains(reference[1])) {
      return "'" + reference[1] + "' is a secret, which can only be the whole value of a variable in env";
    }
    if (std::find(names.begin(), names.end(), reference[1]) != names.end()) return {};
    return "the plan has no parameter '" + reference[1] + "'" + did_you_mean(reference[1], names);
  }

  static std::string field_fault(const std::vector<std::string>& reference, std::size_t at,
                                 std::span<const std::string_view> fields, const std::string& of) {
    if (reference.size() <= at) return at == 1 ? of + " needs a field, such as " + of + ".state" : std::string{};
    if (std::find(fields.begin(), fields.end(), reference[at]) != fields.end()) return {};
    return of + " has no field '" + reference[at] + "'" + did_you_mean(reference[at], to_strings(fields));
  }

  std::string step_fault(const std::vector<std::string>& reference, const position* step) {
    if (reference.size() < 2)
      return "steps needs a step name: steps.NAME, or steps['NAME'] if the name has special characters";
    const std::string& name = reference[1];
    const auto found = graph_.index.positions.find(name);
    if (found == graph_.index.positions.end())
      return "there is no step '" + name + "'" + did_you_mean(name, step_names());
    if (step != nullptr && found->second == *step) return "a step cannot refer to itself";
    if (step != nullptr && !may_name(*step, found->second)) {
      return followed_too_much_ ? "the step refers to '" + name + "': add it to needs"
                                : "the step refers to '" + name + "' but does not depend on it: add it to needs";
    }
    if (reference.size() > 2 && reference[2] == item_files_field) return item_files_fault(reference, found->second);
    if (reference.size() < 3 || reference[2] != "item" || !graph_.index.has_items[found->second])
      return result_fault(reference, found->second, /*is_item=*/false);
    if (std::ranges::count(own_names_, "item") == 0 || std::ranges::count(sources_, name) == 0)
      return "only the items of a step with '" + name + "' in items_of can read steps." + name + ".item";
    if (reference.size() == 3)
      return "steps." + name + ".item needs a field, such as files; the item's record is `item`";
    std::vector<std::string> as_step = reference;
    as_step.erase(as_step.begin() + 2);
    return result_fault(as_step, found->second, /*is_item=*/true);
  }

  std::string item_files_fault(const std::vector<std::string>& reference, position at) const {
    if (!graph_.index.has_items[at]) return "step '" + reference[1] + "' has no items; use files instead of item_files";
    std::vector<std::string> as_step{"steps", reference[1], "files"};
    if (reference.size() > 4) as_step.push_back(reference[4]);
    return result_fault(as_step, at, /*is_item=*/true);
  }

  /// `reference` is steps.NAME and what follows it, for the step at `at` or for one of its items.
  std::string result_fault(const std::vector<std::string>& reference, position at, bool is_item) const {
    if (reference.size() > 3 && reference[2] == "output") return "output is a string; use json to read its fields";
    if (reference.size() > 2 && reference[2] == "files") {
      if (graph_.index.has_sub_plan[at]) return {};  // a definition is looked up later
      const auto outputs = graph_.index.outputs.find(at);
      return output_fault(reference, outputs == graph_.index.outputs.end() ? nullptr : &outputs->second);
    }
    const bool is_array = graph_.index.has_items[at] && !is_item;
    return field_fault(reference, 2, fields_of_step(is_array), "steps." + reference[1] + (is_item ? ".item" : ""));
  }

  bool may_name(position step, position other) {
    if (graph_.index.is_finally[step] && !graph_.index.is_finally[other]) return true;
    const auto is_needed = ancestry_.needs(step, other);
    followed_too_much_ = !is_needed;
    return is_needed && *is_needed;
  }

  std::vector<std::string> step_names() const {
    std::vector<std::string> names;
    const auto count = std::min<std::size_t>(graph_.steps.size(), suggestion_steps_max);
    for (position at = 0; at < count; ++at) names.emplace_back(graph_.steps.name(at));
    return names;
  }

  const plan_graph& graph_;
  ancestry ancestry_;
  expr::type_lookup types_;
  std::vector<std::string_view> own_names_;  // of the step itself, where it has some
  std::vector<std::string> sources_;         // its items_of, while own_names_ has "item"
  bool followed_too_much_ = false;
  std::set<std::string> secrets_;  // names of parameters
};

}  // namespace

bool is_plain_step(const v1::PlanStepSpec& step) {
  const v1::TaskSpec& task = step.task();
  return !has_rules(step) && !task.has_fan_out() && task.input_files().empty() && task.outputs().empty() &&
         check_plain(step.name(), "name").has_value();
}

result<void> check_expressions(const plan_graph& graph) { return expression_checker{graph}.check(); }

}  // namespace hive::core
