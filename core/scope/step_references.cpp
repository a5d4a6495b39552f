#include "core/scope/step_references.hpp"

#include <algorithm>
#include <array>

#include "base/cache_variables.hpp"
#include "base/markers.hpp"
#include "core/expr/expression.hpp"
#include "core/expr/json_template.hpp"
#include "core/expr/text_template.hpp"
#include "core/plan_validation/template_references.hpp"
#include "core/records/record_reader.hpp"

namespace hive::core {
namespace {

/// A step's other fields, such as `state`, say how it ended but not what it made.
constexpr std::array<std::string_view, 5> made_fields{"files", "json", "output", "results", "items"};

void add_referenced(const std::vector<std::vector<std::string>>& references, std::set<std::string>& names) {
  for (const std::vector<std::string>& path : references) {
    if (path.size() < 3 || path[0] != "steps") continue;
    const std::string_view field = path[2] == "item" && path.size() > 3 ? path[3] : path[2];
    if (std::ranges::count(made_fields, field) != 0) names.insert(path[1]);
  }
}

bool has_files_of(const std::vector<std::vector<std::string>>& references, const std::string& name) {
  return std::ranges::any_of(references, [&](const std::vector<std::string>& path) {
    return path.size() > 2 && path[0] == "steps" && path[1] == name && path[2] == "files";
  });
}

void add_json_references(const std::string& json, std::set<std::string>& names) {
  if (!expr::may_have_templates(json)) return;
  if (const auto references = expr::check_json_template(json)) add_referenced(*references, names);
}

void add_marked_steps(const v1::TaskSpec& spec, const std::string& written, std::set<std::string>& names) {
  if (!may_have_markers(spec)) return;
  v1::TaskAssignment listed;
  *listed.mutable_spec() = spec;
  list_markers(written, listed);
  for (const std::uint32_t offset : listed.marker_offsets()) {
    if (const auto found = read_marker(spec.payload(), offset)) names.insert(found->step);
  }
}

void add_named_inputs(std::string_view payload, std::set<std::string>& names) {
  constexpr std::string_view items_suffix = ".jsonl";
  for (std::size_t at = payload.find(inputs_variable_prefix); at != std::string_view::npos;
       at = payload.find(inputs_variable_prefix, at + 1)) {
    const std::string name = input_name_at(payload.substr(at));
    names.insert(name);
    if (name.ends_with(items_suffix)) names.insert(name.substr(0, name.size() - items_suffix.size()));
  }
}

}  // namespace

std::string input_name_at(std::string_view text) {
  if (!text.starts_with(cache_variable::inputs_dir)) return {};
  const std::size_t slash = text.find_first_not_of(R"(}\")", cache_variable::inputs_dir.size());
  if (slash == std::string_view::npos || text[slash] != '/') return {};
  text.remove_prefix(slash + 1);
  return std::string{text.substr(0, text.find_first_of(R"( /\"';|&<>)`)"))};
}

std::set<std::string> referenced_steps(const v1::TaskSpec& spec, const v1::PlanStep& step) {
  std::set<std::string> names;
  const std::string& written = step.has_made_from() ? step.made_from().payload() : spec.payload();
  if (step.has_templates()) add_json_references(written, names);
  add_marked_steps(spec, written, names);
  add_named_inputs(written, names);
  for (const v1::FileInput& input : spec.input_files()) {
    if (const auto source = expr::text_template::parse(input.source())) add_referenced(source->references(), names);
  }
  add_json_references(spec.fan_out().items(), names);
  add_json_references(spec.fan_out().include(), names);
  add_json_references(spec.fan_out().exclude(), names);
  for (const auto& axis : spec.fan_out().axes()) add_json_references(axis.values(), names);
  return names;
}

std::set<std::string> steps_read_by(const std::string& expression) {
  std::set<std::string> names;
  if (const auto parsed = expr::expression::parse(expression)) add_referenced(parsed->references(), names);
  return names;
}

std::set<std::string> steps_read_as_a_whole(v1::TaskSpec written) {
  written.clear_title();
  auto references = template_references(written);
  std::erase_if(references, [](const std::vector<std::string>& path) { return path.size() > 2 && path[2] == "item"; });
  std::set<std::string> names;
  add_referenced(references, names);
  return names;
}

bool reads_files_of(const v1::TaskSpec& spec, const v1::PlanStep& step, const std::string& name) {
  return has_files_of(template_references(spec), name) || has_files_of(template_references(step), name);
}

bool reads_files_of(const v1::PlanSpec& plan, const std::string& name) {
  const auto reads = [&](const std::string& text) {
    const auto parsed = expr::expression::parse(text);
    return parsed && has_files_of(parsed->references(), name);
  };
  return reads(plan.result()) || std::ranges::any_of(plan.outputs(), reads, &v1::Label::value);
}

bool inserts_item(const v1::TaskSpec& shared) {
  const auto is_of_item = [](const std::vector<std::string>& path) {
    return path[0] == "item" || (path.size() > 2 && path[0] == "steps" && path[2] == "item");
  };
  for (const v1::FileInput& input : shared.input_files()) {
    const auto source = expr::text_template::parse(input.source());
    if (source && std::ranges::any_of(source->references(), is_of_item)) return true;
  }
  const auto references = expr::check_json_template(shared.payload());
  return references && std::ranges::any_of(*references, is_of_item);
}

std::vector<unreferenced_need> unreferenced_needs(const table_reader& tables, std::uint64_t task) {
  const auto spec = views::read_spec(tables, task);
  const auto step = spec ? views::read_step(tables, spec->plan_id(), spec->step_index()) : std::nullopt;
  if (!spec || !step || step->needs().empty()) return {};
  const std::set<std::string> referenced = referenced_steps(*spec, *step);
  std::vector<unreferenced_need> found;
  for (const std::uint32_t index : step->needs()) {
    const auto need = views::read_step(tables, spec->plan_id(), index);
    if (need && !referenced.contains(need->name())) found.push_back({task - spec->step_index() + index, need->name()});
  }
  return found;
}

}  // namespace hive::core
