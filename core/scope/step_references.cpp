#include "core/scope/step_references.hpp"

#include <algorithm>
#include <array>
#include <map>
#include <span>
#include <utility>

#include "base/cache_variables.hpp"
#include "base/file_tree.hpp"
#include "base/markers.hpp"
#include "core/expr/expression.hpp"
#include "core/expr/json.hpp"
#include "core/expr/json_template.hpp"
#include "core/expr/text_template.hpp"
#include "core/plan_documents/document_rows.hpp"
#include "core/plan_validation/template_references.hpp"
#include "core/records/record_reader.hpp"
#include "core/scope/array_rows.hpp"
#include "core/scope/item_lister.hpp"

namespace hive::core {
namespace {

using reference_list = std::vector<std::vector<std::string>>;

/// How many listers and skipped steps one search for needs looks through.
constexpr int steps_between_max = 64;

/// A step's other fields, such as `state`, say how it ended but not what it made.
constexpr std::array<std::string_view, 6> made_fields{"files", "item_files", "json", "output", "results", "items"};

/// The rest of a path after `steps.NAME` or `steps.NAME.item`. Empty unless it begins with one of `made_fields`.
std::span<const std::string> made_part(const std::vector<std::string>& path) {
  if (path.size() < 3 || path[0] != "steps") return {};
  const auto rest = std::span{path}.subspan(path[2] == "item" && path.size() > 3 ? 3 : 2);
  return std::ranges::count(made_fields, rest[0]) != 0 ? rest : rest.first(0);
}

bool is_files_field(std::string_view field) { return field == "files" || field == "item_files"; }

std::set<std::string> steps_in(const reference_list& references) {
  std::set<std::string> names;
  for (const std::vector<std::string>& path : references) {
    if (!made_part(path).empty()) names.insert(path[1]);
  }
  return names;
}

bool has_files_of(const reference_list& references, const std::string& name) {
  return std::ranges::any_of(references, [&](const std::vector<std::string>& path) {
    return path.size() > 2 && path[0] == "steps" && path[1] == name && is_files_field(path[2]);
  });
}

void append_references(const reference_list& more, reference_list& to) {
  to.insert(to.end(), more.begin(), more.end());
}

void add_json_references(const std::string& json, reference_list& to) {
  if (!expr::may_have_templates(json)) return;
  if (const auto references = expr::check_json_template(json)) append_references(*references, to);
}

void add_marked_steps(const v1::TaskSpec& spec, const std::string& written, reference_list& to) {
  if (!may_have_markers(spec)) return;
  v1::TaskAssignment listed;
  *listed.mutable_spec() = spec;
  list_markers(written, listed);
  for (const std::uint32_t offset : listed.marker_offsets()) {
    if (const auto found = read_marker(spec.payload(), offset)) to.push_back({"steps", found->step, "json"});
  }
}

void add_named_inputs(std::string_view payload, reference_list& to) {
  constexpr std::string_view items_suffix = ".jsonl";
  for (std::size_t at = payload.find(inputs_variable_prefix); at != std::string_view::npos;
       at = payload.find(inputs_variable_prefix, at + 1)) {
    const std::string name = input_name_at(payload.substr(at));
    to.push_back({"steps", name, "output"});
    if (name.ends_with(items_suffix))
      to.push_back({"steps", name.substr(0, name.size() - items_suffix.size()), "results"});
  }
}

/// What a step's payload, files and items read. A marker or a named input counts as a template with the whole value.
reference_list data_references(const v1::TaskSpec& spec, const v1::PlanStep& step) {
  reference_list found;
  const std::string& written = step.has_made_from() ? step.made_from().payload() : spec.payload();
  if (step.has_templates()) add_json_references(written, found);
  add_marked_steps(spec, written, found);
  add_named_inputs(written, found);
  for (const v1::FileInput& input : spec.input_files()) {
    if (const auto source = expr::text_template::parse(input.source())) append_references(source->references(), found);
  }
  add_json_references(spec.fan_out().items(), found);
  add_json_references(spec.fan_out().include(), found);
  add_json_references(spec.fan_out().exclude(), found);
  for (const auto& axis : spec.fan_out().axes()) add_json_references(axis.values(), found);
  return found;
}

v1::TaskResult stored_result(const table_reader& tables, std::uint64_t task) {
  return views::read_record<v1::TaskResult>(tables, table::task_result, key{}.u64(task)).value_or(v1::TaskResult{});
}

/// Whether the task was skipped before it ran, or is an array without items.
bool is_passed_over(const table_reader& tables, const v1::TaskStatus& status) {
  if (!views::is_final_state(status.state())) return false;
  if (status.is_array()) return status.array_id() == 0 || read_array(tables, status.array_id()).count() == 0;
  return status.state() == v1::TASK_STATE_SKIPPED && status.attempt() == 0;
}

/// Whether reading `part` of a task, as made_part() gives it, yields a file. If the task has not ended: whether it can.
bool yields_file(const table_reader& tables, std::uint64_t task, std::span<const std::string> part) {
  const v1::TaskStatus status = views::read_status(tables, task).value_or(v1::TaskStatus{});
  if (!views::is_final_state(status.state())) {
    const auto spec = views::read_spec_without_payload(tables, task);
    return is_files_field(part[0]) || !spec || spec->type() != "process";
  }
  if (is_passed_over(tables, status)) return false;
  if (!is_files_field(part[0])) {
    // The first item stands for an array, so that the cost does not grow with its size.
    return value_holds_file(stored_result(tables, status.is_array() ? status.array_id() : task),
                            part[0] == "json" && !status.is_array() ? part.subspan(1) : part.first(0));
  }
  const std::size_t name_at = part[0] == "files" ? 1 : 2;
  return std::ranges::any_of(stored_result(tables, task).files(), [&](const v1::NamedFile& one) {
    // An array has a folder for each output, even if no item has written it.
    if (status.is_array() && one.has_file() && one.file().bytes() == 0) return false;
    return part.size() > name_at ? one.name() == part[name_at] : !one.name().empty();
  });
}

/// The references to the files and values of other steps, by step.
std::map<std::string, reference_list> group_by_step(reference_list references) {
  std::map<std::string, reference_list> groups;
  for (std::vector<std::string>& path : references) {
    if (made_part(path).empty()) continue;
    reference_list& group = groups[path[1]];
    group.push_back(std::move(path));
  }
  return groups;
}

bool any_yields_file(const table_reader& tables, std::uint64_t task, const reference_list& references) {
  return std::ranges::any_of(references, [&](const auto& path) { return yields_file(tables, task, made_part(path)); });
}

/// Like data_references(), but without the parameters of a sub-plan that none of its steps reads.
reference_list references_in_use(const table_reader& tables, const v1::PlanSpec& plan, const v1::TaskSpec& spec,
                                 const v1::PlanStep& step) {
  const expr::value given = step.sub_plan() == 0
                                ? expr::value{}
                                : expr::read_json_or_null((step.has_made_from() ? step.made_from() : spec).payload());
  if (!given.is_map()) return data_references(spec, step);
  expr::map read;
  for (std::uint32_t number = 1;; ++number) {
    const auto part = read_document_part(tables, root_of(spec.plan_id(), plan), step.sub_plan(), number);
    if (!part) break;
    for (const std::vector<std::string>& path : template_references(*part)) {
      if (path[0] == "params" && path.size() == 1) return data_references(spec, step);
      if (path[0] == "params") read[path[1]] = given.member(path[1]);
    }
  }
  v1::PlanStep narrowed = step;
  narrowed.mutable_made_from()->set_payload(expr::write_json(expr::value{std::move(read)}));
  v1::TaskSpec listing;
  *listing.mutable_fan_out() = spec.fan_out();
  return data_references(listing, narrowed);
}

/// The indexes of a step's needs. A `finally` step needs all ordinary steps.
std::vector<std::uint32_t> needs_of(const table_reader& tables, const v1::TaskSpec& spec, const v1::PlanStep& step) {
  std::vector<std::uint32_t> needs{step.needs().begin(), step.needs().end()};
  if (!step.is_finally()) return needs;
  for (std::uint32_t index = 0; index < spec.step_index(); ++index) {
    const auto other = views::read_step(tables, spec.plan_id(), index);
    if (other && !other->is_finally() && !other->takes_fingerprints()) needs.push_back(index);
  }
  return needs;
}

/// unreferenced_needs(), looking through at most `steps_left` steps. Any further one counts by its own run.
// NOLINTNEXTLINE(misc-no-recursion): bounded by `steps_left`
std::vector<unreferenced_need> find_unreferenced_needs(const table_reader& tables, std::uint64_t task,
                                                       int& steps_left) {
  const auto spec = views::read_spec(tables, task);
  const auto step = spec ? views::read_step(tables, spec->plan_id(), spec->step_index()) : std::nullopt;
  if (!spec || !step || (step->needs().empty() && !step->is_finally())) return {};
  const v1::PlanSpec plan = views::read_plan(tables, spec->plan_id()).value_or(v1::PlanSpec{});
  const std::uint64_t first_step = task - spec->step_index();
  const auto referenced = group_by_step(references_in_use(tables, plan, *spec, *step));
  std::vector<unreferenced_need> found;
  std::set<std::string> seen;
  // A step that is referred to is judged by those references, in the second loop.
  const auto add = [&](unreferenced_need need) {
    if (!referenced.contains(need.name) && seen.insert(need.name).second) found.push_back(std::move(need));
  };
  for (const std::uint32_t index : needs_of(tables, *spec, *step)) {
    if (const auto need = views::read_step(tables, spec->plan_id(), index)) add({first_step + index, need->name()});
  }
  const auto lister = find_item_lister(spec->fan_out());
  for (const auto& [name, references] : referenced) {
    const auto index = tables.get(table::plan_step_name, key{}.u64(spec->plan_id()).bytes(name));
    // Text such as `$HIVE_INPUTS_DIR/NAME` can name any step, but only earlier ones can have been read.
    const std::uint64_t other = index ? first_step + read_u32(*index, 0) : task;
    if (other >= task || any_yields_file(tables, other, references)) continue;
    const bool stands_between = (lister && lister->step == name) ||
                                (has_files_of(references, name) &&
                                 is_passed_over(tables, views::read_status(tables, other).value_or(v1::TaskStatus{})));
    if (!stands_between || --steps_left < 0) {
      found.push_back({other, name});
      continue;
    }
    for (unreferenced_need& behind : find_unreferenced_needs(tables, other, steps_left)) add(std::move(behind));
  }
  return found;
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
  return steps_in(data_references(spec, step));
}

std::set<std::string> steps_read_by(const std::string& expression) {
  const auto parsed = expr::expression::parse(expression);
  return parsed ? steps_in(parsed->references()) : std::set<std::string>{};
}

std::set<std::string> steps_read_as_a_whole(v1::TaskSpec written) {
  written.clear_title();
  auto references = template_references(written);
  std::erase_if(references, [](const std::vector<std::string>& path) {
    return path.size() > 2 && (path[2] == "item" || path[2] == "item_files");
  });
  // Nothing records which items a `foreach` has read.
  for (std::vector<std::string>& path : template_references(written.fan_out())) {
    if (path.size() > 2 && path[2] == "item_files") references.push_back(std::move(path));
  }
  return steps_in(references);
}

std::set<std::string> steps_read_by_item_files(const v1::TaskSpec& written) {
  reference_list references = template_references(written);
  std::erase_if(references, [](const auto& path) { return path.size() < 3 || path[2] != "item_files"; });
  return steps_in(references);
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

bool value_holds_file(const v1::TaskResult& left, std::span<const std::string> members) {
  if (left.content_type() == "application/vnd.hive.process-result+json") return false;
  if (trees_named_in(left.payload()).empty()) return false;
  if (members.empty()) return true;
  expr::value part = expr::read_json_or_null(left.payload());
  for (const std::string& name : members) {
    if (part.is_map()) part = part.member(name);
  }
  return !trees_named_in(expr::write_json(part)).empty();
}

bool takes_file_from(const table_reader& tables, std::uint64_t array_step, const std::string& source,
                     std::uint64_t earlier_item) {
  const auto spec = views::read_spec(tables, array_step);
  const auto step = spec ? views::read_step(tables, spec->plan_id(), spec->step_index()) : std::nullopt;
  return step && any_yields_file(tables, earlier_item, group_by_step(data_references(*spec, *step))[source]);
}

std::vector<unreferenced_need> unreferenced_needs(const table_reader& tables, std::uint64_t task) {
  int steps_left = steps_between_max;
  return find_unreferenced_needs(tables, task, steps_left);
}

}  // namespace hive::core
