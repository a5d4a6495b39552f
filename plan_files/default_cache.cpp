#include "plan_files/default_cache.hpp"

#include <algorithm>
#include <map>

#include "core/plan_validation/fingerprint_step.hpp"
#include "core/plan_validation/template_references.hpp"
#include "core/scope/item_lister.hpp"
#include "core/scope/step_references.hpp"

namespace hive::plan_files {
namespace {

void erase_read_by(const std::string& expression, std::set<std::string>& unread) {
  for (const std::string& name : core::steps_read_by(expression)) unread.erase(name);
}

std::set<std::string> referenced_by(const v1::PlanStepSpec& step) {
  v1::PlanStep rules;
  rules.set_has_templates(step.has_templates());
  return core::referenced_steps(step.task(), rules);
}

void erase_read_by(const v1::PlanStepSpec& step, std::set<std::string>& unread) {
  for (const std::string& name : referenced_by(step)) unread.erase(name);
  erase_read_by(step.condition(), unread);
}

bool works_elsewhere(const v1::TaskSpec& task) {
  return task.type() == "process" && !task.has_cache() && task.outputs().empty();
}

/// The first external parameter that the task's templates name; empty if there is none.
std::string find_external_parameter(const v1::TaskSpec& task, const v1::PlanDocument& head) {
  for (const std::vector<std::string>& path : core::template_references(task)) {
    if (path[0] != "params" || path.size() < 2) continue;
    const auto found = std::ranges::find(head.parameters(), path[1], &v1::PlanParameter::name);
    if (found != head.parameters().end() && core::has_external_values(*found)) return path[1];
  }
  return {};
}

/// Whether the task gets a file or an external input.
bool has_declared_data(const v1::TaskSpec& task, const v1::PlanDocument& head) {
  const auto is_file = [](const auto& path) { return path[0] == "steps" && std::ranges::count(path, "files") != 0; };
  return !task.input_files().empty() || !find_external_parameter(task, head).empty() ||
         std::ranges::any_of(core::template_references(task), is_file);
}

}  // namespace

void uncache_side_effects(std::set<std::string> names, packed_plan& plan) {
  erase_read_by(plan.head().result(), names);
  for (const v1::Label& output : plan.head().outputs()) erase_read_by(output.value(), names);
  for (std::size_t i = 0; i < plan.size() && !names.empty(); ++i) {
    const v1::PlanStepSpec step = plan.step(i);
    if (!step.task().outputs().empty()) names.erase(step.name());
    erase_read_by(step, names);
  }
  for (std::size_t i = 0; i < plan.size() && !names.empty(); ++i) {
    if (names.erase(std::string{plan.name(i)}) == 0) continue;
    v1::PlanStepSpec step = plan.step(i);
    step.mutable_task()->clear_cache();
    plan.replace(i, step);
  }
}

std::optional<value_reader> find_reader_of_cached_value(const std::set<std::string>& names, const packed_plan& plan) {
  if (names.empty()) return std::nullopt;
  std::map<std::string, std::size_t> first_readers;  // by the name of the need
  v1::PlanStepSpec step;
  for (std::size_t i = 0; i < plan.size(); ++i) {
    plan.read_step(i, step);
    if (step.task().has_cache() || step.task().type() != "process" || step.needs().empty()) continue;
    const auto lister = core::find_item_lister(step.task().fan_out());
    for (const std::string& name : referenced_by(step)) {
      if (!lister || lister->step != name) first_readers.emplace(name, i);
    }
  }
  for (std::size_t i = 0; i < plan.size() && !first_readers.empty(); ++i) {
    const auto reader = first_readers.extract(std::string{plan.name(i)});
    if (reader.empty()) continue;
    plan.read_step(i, step);
    const v1::TaskSpec& task = step.task();
    if (names.contains(step.name()) && task.type() == "process" && task.has_cache() && task.outputs().empty())
      return value_reader{reader.mapped(), reader.key()};
  }
  return std::nullopt;
}

std::optional<value_reader> find_spared_reader(const std::set<std::string>& cached_by_default,
                                               const packed_plan& plan) {
  std::set<std::string> loads;                      // uncached commands without outputs
  std::set<std::string> unseen;                     // uncached commands that read no declared data
  std::map<std::string, std::string> loads_before;  // by a step that needs one of `loads`
  std::set<std::string> with_outputs;
  std::vector<std::size_t> cached;
  v1::PlanStepSpec step;
  for (std::size_t i = 0; i < plan.size(); ++i) {
    plan.read_step(i, step);
    if (step.task().has_cache() && !step.needs().empty()) cached.push_back(i);
    if (works_elsewhere(step.task())) loads.insert(step.name());
  }
  for (std::size_t i = 0; i < plan.size() && !cached.empty(); ++i) {
    plan.read_step(i, step);
    if (!step.task().outputs().empty()) with_outputs.insert(step.name());
    if (step.task().type() == "process" && !step.task().has_cache() && !has_declared_data(step.task(), plan.head()))
      unseen.insert(step.name());
    for (const std::string& need : step.needs()) {
      if (loads.contains(need)) loads_before.emplace(step.name(), need);
    }
  }
  for (const std::size_t i : cached) {
    plan.read_step(i, step);
    const auto lister = core::find_item_lister(step.task().fan_out());
    for (const std::string& name : referenced_by(step)) {
      const auto load = loads_before.find(name);
      if (!with_outputs.contains(name)) {
        if (lister && lister->step == name && unseen.contains(name) && load == loads_before.end())
          return value_reader{i, name};
      } else if (load != loads_before.end() && std::ranges::count(step.needs(), load->second) == 0 &&
                 cached_by_default.contains(step.name())) {
        return value_reader{i, load->second, name};
      } else if (unseen.contains(name)) {
        if (std::string input = find_external_parameter(step.task(), plan.head()); !input.empty())
          return value_reader{i, name, {}, std::move(input)};
      }
    }
  }
  return std::nullopt;
}

}  // namespace hive::plan_files
