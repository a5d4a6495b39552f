#include "apps/hivectl/files/script_variables.hpp"

#include <cstddef>
#include <filesystem>
#include <map>
#include <set>
#include <string_view>
#include <utility>

#include "base/cache_variables.hpp"
#include "core/files/cache_key.hpp"
#include "core/plan_validation/result_readers.hpp"
#include "core/validation/text_rules.hpp"
#include "plan_files/file_text.hpp"

namespace hive::hivectl {
namespace {

/// The variables that the step's key does not cover, and that the step therefore does not get.
std::vector<std::string_view> unkeyed_variables(const v1::PlanStepSpec& step) {
  const v1::TaskSpec& task = step.task();
  std::vector names{cache_variable::step, cache_variable::schedule, cache_variable::fire_time};
  if (task.has_fan_out()) names.insert(names.end(), {cache_variable::item_index, cache_variable::item_count});
  if (!core::may_read_results(task))
    names.insert(names.end(), {cache_variable::inputs_dir, cache_variable::inputs_index});
  std::erase_if(names, [&task](std::string_view name) { return core::reads_variable(task, name); });
  return names;
}

/// The cache's variables that a file names. Empty if it cannot be read.
std::set<std::string_view> variables_in_script(const std::filesystem::path& path) {
  // "./" keeps a file named "-" from meaning standard input.
  const auto text = plan_files::read_file_text(("." / path).string());
  if (!text) return {};
  std::set<std::string_view> names{cache_variable::inputs_dir, cache_variable::inputs_index};
  names.insert(cache_variable::all.begin(), cache_variable::all.end());
  std::erase_if(names, [&text](std::string_view name) { return !core::mentions_name(*text, name); });
  return names;
}

struct cached_command {
  std::string step;
  std::string_view payload;
  std::vector<std::string_view> unkeyed;
};

// NOLINTBEGIN(misc-no-recursion): sub-plans have a bounded depth
class script_search {
 public:
  explicit script_search(const local_files& files) {
    for (const scanned_file& file : files.all()) by_tree_.emplace(file.reference.tree(), &file);
  }

  void visit(const v1::PlanStepSpec& step, const std::string& prefix) {
    const std::string name = prefix + step.name();
    for (const v1::PlanStepSpec& inner : step.sub_plan().document().steps()) visit(inner, name + "/");
    if (!step.task().has_cache() || step.task().type() != "process") return;
    const cached_command command{name, step.task().payload(), unkeyed_variables(step)};
    for (const v1::FileInput& input : step.task().input_files()) {
      const auto local = by_tree_.find(input.file().tree());
      if (local != by_tree_.end()) search(command, input.path(), *local->second);
    }
  }

  std::vector<std::string> take_warnings() { return std::move(warnings_); }

 private:
  static constexpr std::size_t warnings_max = 10;
  static constexpr std::size_t scripts_max = 1'000;
  static constexpr std::size_t script_bytes_max = 256 << 10;
  static constexpr std::size_t entries_max = 1'000'000;

  void search(const cached_command& command, const std::string& place, const scanned_file& local) {
    for (const v1::TreeEntry& entry : local.listing.entries()) {
      if (variables_by_script_.size() == scripts_max || ++entries_ > entries_max) return;
      const std::string& name = entry.path().empty() ? place : entry.path();
      if (entry.bytes() == 0 || entry.bytes() > script_bytes_max) continue;
      if (name.empty() || !core::mentions_name(command.payload, name)) continue;
      const std::filesystem::path path = entry.path().empty() ? local.path : local.path / entry.path();
      const auto [script, is_new] = variables_by_script_.try_emplace(path);
      if (is_new) script->second = variables_in_script(path);
      check(command, name, script->second);
    }
  }

  void check(const cached_command& command, const std::string& name, const std::set<std::string_view>& named) {
    for (const std::string_view variable : command.unkeyed) {
      if (warnings_.size() == warnings_max) return;
      if (!named.contains(variable)) continue;
      warnings_.push_back("step " + command.step + ": " + core::in_quotes(name) + " names " + std::string{variable} +
                          ", which the cache key does not cover; pass it to the script as an argument");
    }
  }

  std::map<std::string, const scanned_file*> by_tree_;
  std::map<std::filesystem::path, std::set<std::string_view>> variables_by_script_;
  std::size_t entries_ = 0;
  std::vector<std::string> warnings_;
};
// NOLINTEND(misc-no-recursion)

}  // namespace

std::vector<std::string> find_unkeyed_variables(const packed_plan& plan, const local_files& files) {
  if (files.all().empty()) return {};
  script_search search{files};
  for (std::size_t i = 0; i < plan.size(); ++i) search.visit(plan.step(i), {});
  for (const v1::NamedPlan& named : plan.head().sub_plans()) {
    for (const v1::PlanStepSpec& step : named.document().steps()) search.visit(step, named.name() + "/");
  }
  return search.take_warnings();
}

}  // namespace hive::hivectl
