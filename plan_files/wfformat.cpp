#include <algorithm>
#include <cmath>
#include <map>
#include <set>
#include <string>
#include <string_view>
#include <unordered_map>

#include <nlohmann/json.hpp>

#include "base/json_scanner.hpp"
#include "base/plan_flags.hpp"
#include "base/text_file.hpp"
#include "base/utf8.hpp"
#include "core/validation/limits.hpp"
#include "plan_files/default_limits.hpp"
#include "plan_files/file_text.hpp"
#include "plan_files/plan_checks.hpp"
#include "plan_files/plan_files.hpp"

// Source: WfFormat, https://github.com/wfcommons/WfFormat: 1.5 and 1.6 (workflow.specification.tasks,
// workflow.execution.tasks; tasks name each other by id), 1.4 (workflow.tasks; by name, and at one end of an edge).

namespace hive::plan_files {
namespace {

using nlohmann::json;

constexpr double time_scale_max = 1000;
constexpr double sleep_seconds_max = 365.0 * 86'400;

struct wfformat_refusal {
  error failure;
};

struct recorded_task {
  std::string id;
  std::string title;
  std::set<std::string> parents;
  std::set<std::string> children;
  double runtime_seconds = 0;
};

/// Reads one instance; `file_name` begins every message.
class wfformat_reader {
 public:
  explicit wfformat_reader(std::string file_name) : file_name_(std::move(file_name)) {}

  packed_plan read(std::string_view text, const wfformat_options& options) {
    if (!(options.time_scale >= 0 && options.time_scale <= time_scale_max)) {
      throw wfformat_refusal{{errc::invalid_argument, "the time scale must be a number from 0 to 1000", "time_scale"}};
    }
    if (!is_utf8(text)) throw wfformat_refusal{{errc::invalid_argument, not_utf8(text), {}}};
    json root;
    try {
      root = json::parse(text);
    } catch (const json::parse_error& problem) {
      const auto line =
          1 + std::count(text.begin(), text.begin() + static_cast<std::ptrdiff_t>(std::min(problem.byte, text.size())),
                         '\n');
      const auto checked = check_json(without_byte_order_mark(text));
      const std::string cause = checked ? "is not valid JSON" : checked.failure().message;
      const std::string hint = describe_pasted_text(text, static_cast<std::size_t>(line));
      throw wfformat_refusal{
          {errc::invalid_argument, file_name_ + ":" + std::to_string(line) + ": " + cause + hint, {}}};
    }
    const bool is_flat = read_version(root) == "1.4";
    const json& workflow = member(root, "workflow", "", json::value_t::object);
    if (is_flat) {
      read_flat_tasks(member(workflow, "tasks", "workflow", json::value_t::array));
    } else {
      read_specification(member(workflow, "specification", "workflow", json::value_t::object));
      check_edges();
      read_execution(member(workflow, "execution", "workflow", json::value_t::object));
    }
    return plan_of(root, options);
  }

 private:
  [[noreturn]] void refuse(const std::string& path, const std::string& message) const {
    throw wfformat_refusal{{errc::invalid_argument, file_name_ + ": " + path + ": " + message, path}};
  }

  const json& member(const json& object, const char* key, const std::string& parent, json::value_t type) const {
    const std::string path = parent.empty() ? key : parent + "." + key;
    const auto found = object.is_object() ? object.find(key) : object.end();
    if (!object.is_object() || found == object.end()) refuse(path, "is missing");
    const bool fits = type == json::value_t::number_float ? found->is_number() : found->type() == type;
    if (!fits)
      refuse(path, std::string{"must be "} +
                       json(type == json::value_t::number_float ? json(0.0) : json(type)).type_name() + ", not " +
                       found->type_name());
    return *found;
  }

  /// Where the first byte is that belongs to no character.
  [[nodiscard]] std::string not_utf8(std::string_view text) const {
    int line = 1;
    for (std::string_view rest = text;; ++line) {
      const std::string_view first = rest.substr(0, rest.find('\n'));
      if (!is_utf8(first) || first.size() == rest.size()) break;
      rest.remove_prefix(first.size() + 1);
    }
    return file_name_ + ":" + std::to_string(line) + ": is not valid UTF-8";
  }

  [[nodiscard]] std::string read_version(const json& root) const {
    constexpr std::size_t shown_bytes_max = 32;
    const std::string& version = member(root, "schemaVersion", "", json::value_t::string).get_ref<const std::string&>();
    if (version == "1.4" || version == "1.5" || version == "1.6") return version;
    refuse("schemaVersion", "must be 1.4, 1.5 or 1.6, not '" + std::string{cut_utf8(version, shown_bytes_max)} + "'");
  }

  std::set<std::string> read_ids(const json& task, const char* key, const std::string& path) const {
    std::set<std::string> ids;
    if (!task.contains(key)) return ids;
    const json& list = member(task, key, path, json::value_t::array);
    for (std::size_t i = 0; i < list.size(); ++i) {
      if (!list[i].is_string()) {
        refuse(path + "." + key + "[" + std::to_string(i) + "]",
               std::string{"must be string, not "} + list[i].type_name());
      }
      ids.insert(list[i].get<std::string>());  // one listed twice is one edge
    }
    return ids;
  }

  void check_task_count(const json& tasks, const std::string& path) const {
    if (tasks.empty()) refuse(path, "must not be empty");
    if (tasks.size() <= limits.plan_steps_max) return;
    refuse(path, "has " + std::to_string(tasks.size()) + " tasks; at most " + std::to_string(limits.plan_steps_max) +
                     " are allowed");
  }

  /// `place` is what a message calls it.
  void add_task(recorded_task task, const std::string& place) {
    if (task.id.empty() || task.id.size() > limits.name_bytes_max) {
      refuse(place, "must have 1 to " + std::to_string(limits.name_bytes_max) + " bytes");
    }
    const auto [first, is_new] = index_.emplace(task.id, tasks_.size());
    if (!is_new) {
      refuse(place, "'" + task.id + "' is already used by " + task_path(first->second));
    }
    tasks_.push_back(std::move(task));
  }

  void read_specification(const json& specification) {
    list_path_ = "workflow.specification.tasks";
    const json& tasks = member(specification, "tasks", "workflow.specification", json::value_t::array);
    check_task_count(tasks, list_path_);
    for (std::size_t i = 0; i < tasks.size(); ++i) {
      const std::string path = task_path(i);
      recorded_task task;
      task.id = member(tasks[i], "id", path, json::value_t::string).get<std::string>();
      if (tasks[i].contains("name"))
        task.title = member(tasks[i], "name", path, json::value_t::string).get<std::string>();
      task.parents = read_ids(tasks[i], "parents", path);
      task.children = read_ids(tasks[i], "children", path);
      add_task(std::move(task), path + ".id");
    }
  }

  /// 1.4. A task is known by its name and by its id.
  void read_flat_tasks(const json& tasks) {
    list_path_ = "workflow.tasks";
    check_task_count(tasks, list_path_);
    std::unordered_map<std::string, std::size_t> known;
    for (std::size_t i = 0; i < tasks.size(); ++i) {
      const std::string path = task_path(i);
      recorded_task task;
      task.title = member(tasks[i], "name", path, json::value_t::string).get<std::string>();
      std::string id;
      if (tasks[i].contains("id")) id = member(tasks[i], "id", path, json::value_t::string).get<std::string>();
      const bool is_within = id.empty() || task.title.find(id) != std::string::npos;
      task.id = is_within ? task.title : task.title + "_" + id;
      if (tasks[i].contains("runtimeInSeconds")) task.runtime_seconds = read_runtime(tasks[i], path);
      for (const std::string& word : {task.id, task.title, id}) {
        if (!word.empty()) known.emplace(word, i);
      }
      add_task(std::move(task), path + ".name");
    }
    for (std::size_t i = 0; i < tasks.size(); ++i) {
      const auto resolve = [&](const std::string& word, const char* key) -> recorded_task& {
        const auto found = known.find(word);
        if (found == known.end()) refuse(task_path(i) + "." + key, "there is no task '" + word + "'");
        return tasks_[found->second];
      };
      for (const auto& parent : read_ids(tasks[i], "parents", task_path(i))) {
        tasks_[i].parents.insert(resolve(parent, "parents").id);
      }
      for (const auto& child : read_ids(tasks[i], "children", task_path(i))) {
        resolve(child, "children").parents.insert(tasks_[i].id);
      }
    }
  }

  [[nodiscard]] std::string task_path(std::size_t index) const {
    return list_path_ + "[" + std::to_string(index) + "]";
  }

  [[nodiscard]] double read_runtime(const json& task, const std::string& path) const {
    const double runtime = member(task, "runtimeInSeconds", path, json::value_t::number_float).get<double>();
    if (!(runtime >= 0 && runtime <= sleep_seconds_max))
      refuse(path + ".runtimeInSeconds", "must be from 0 to 31536000");
    return runtime;
  }

  void check_known(const std::string& id, const std::string& path) const {
    if (!index_.contains(id)) refuse(path, "there is no task '" + id + "'");
  }

  /// Every edge must stand on both of its ends.
  void check_edges() const {
    for (std::size_t i = 0; i < tasks_.size(); ++i) {
      const recorded_task& task = tasks_[i];
      for (const std::string& parent : task.parents) {
        check_known(parent, task_path(i) + ".parents");
        if (!tasks_[index_.at(parent)].children.contains(task.id)) {
          refuse(task_path(i) + ".parents",
                 "'" + parent + "' is a parent, but does not list '" + task.id + "' as its child");
        }
      }
      for (const std::string& child : task.children) {
        check_known(child, task_path(i) + ".children");
        if (!tasks_[index_.at(child)].parents.contains(task.id)) {
          refuse(task_path(i) + ".children",
                 "'" + child + "' is a child, but does not list '" + task.id + "' as its parent");
        }
      }
    }
  }

  void read_execution(const json& execution) {
    const json& tasks = member(execution, "tasks", "workflow.execution", json::value_t::array);
    std::vector<bool> has_runtime(tasks_.size(), false);
    for (std::size_t i = 0; i < tasks.size(); ++i) {
      const std::string path = "workflow.execution.tasks[" + std::to_string(i) + "]";
      const std::string id = member(tasks[i], "id", path, json::value_t::string).get<std::string>();
      check_known(id, path + ".id");
      const std::size_t index = index_.at(id);
      if (has_runtime[index]) refuse(path + ".id", "'" + id + "' is listed twice");
      tasks_[index].runtime_seconds = read_runtime(tasks[i], path);
      has_runtime[index] = true;
    }
    const auto missing = std::find(has_runtime.begin(), has_runtime.end(), false);
    if (missing != has_runtime.end()) {
      refuse("workflow.execution.tasks",
             "has no run time for '" + tasks_[static_cast<std::size_t>(missing - has_runtime.begin())].id + "'");
    }
  }

  [[nodiscard]] packed_plan plan_of(const json& root, const wfformat_options& options) const {
    packed_plan plan;
    set_plan_flags(plan.head());
    if (root.contains("name") && root["name"].is_string()) {
      plan.head().set_name(std::string{cut_utf8(root["name"].get_ref<const std::string&>(), limits.name_bytes_max)});
    }
    for (const recorded_task& task : tasks_) {
      v1::PlanStepSpec step;
      step.set_name(task.id);
      // In the file's order of tasks, which is stable, not in that of the names.
      for (const std::string& parent : task.parents) step.add_needs(parent);
      std::sort(step.mutable_needs()->begin(), step.mutable_needs()->end(),
                [&](const auto& left, const auto& right) { return index_.at(left) < index_.at(right); });
      char seconds[64];
      std::snprintf(seconds, sizeof seconds, "%.6f", task.runtime_seconds * options.time_scale);
      step.mutable_task()->set_type("process");
      step.mutable_task()->set_title(std::string{cut_utf8(task.title, limits.title_bytes_max)});
      step.mutable_task()->set_payload(json{{"argv", {"sleep", seconds}}}.dump());
      plan.add(step);
    }
    graph_fault fault;
    if (!check_graph(plan, fault)) refuse(task_path(static_cast<std::size_t>(fault.step)), fault.message);
    return plan;
  }

  std::string list_path_;
  std::string file_name_;
  std::vector<recorded_task> tasks_;
  std::unordered_map<std::string, std::size_t> index_;
};

}  // namespace

result<packed_plan> read_wfformat(std::string_view text, const std::string& file_name,
                                  const wfformat_options& options) {
  try {
    return wfformat_reader{file_name}.read(text, options);
  } catch (const wfformat_refusal& refused) {
    return refused.failure;
  }
}

result<packed_plan> read_wfformat_file(const std::string& path, const wfformat_options& options) {
  return read_named_file(path, [&](std::string_view text, const std::string& file_name) {
    return read_wfformat(text, file_name, options);
  });
}

}  // namespace hive::plan_files
