#include <cctype>
#include <unordered_map>

#include "base/utf8.hpp"
#include "plan_files/plan_files.hpp"

namespace hive::plan_files {
namespace {

/// Fill colours that both formats use; empty: none.
std::string colour_of(v1::TaskState state) {
  switch (state) {
    case v1::TASK_STATE_COMPLETED:
      return "#b7e1cd";
    case v1::TASK_STATE_FAILED:
      return "#f4c7c3";
    case v1::TASK_STATE_RUNNING:
    case v1::TASK_STATE_LEASED:
      return "#c9daf8";
    case v1::TASK_STATE_QUEUED:
      return "#fce8b2";
    case v1::TASK_STATE_CANCELED:
    case v1::TASK_STATE_SKIPPED:
      return "#d9d9d9";
    default:
      return {};
  }
}

std::string dot_quoted(const std::string& text) {
  std::string quoted = "\"";
  for (const char letter : text) {
    if (letter == '"' || letter == '\\') quoted += '\\';
    if (letter == '\n') {
      quoted += "\\n";
    } else {
      quoted += letter;
    }
  }
  return quoted + "\"";
}

/// Inside ["..."] Mermaid knows character entities only.
std::string mermaid_quoted(const std::string& text) {
  std::string quoted = "\"";
  for (const char letter : text) {
    switch (letter) {
      case '"':
        quoted += "#quot;";
        break;
      case '#':
        quoted += "#35;";
        break;
      case '<':
        quoted += "#lt;";
        break;
      case '>':
        quoted += "#gt;";
        break;
      case '\n':
        quoted += "<br>";
        break;
      default:
        quoted += letter;
    }
  }
  return quoted + "\"";
}

std::string describe_items(const v1::TaskSpec& task) {
  if (!task.has_fan_out()) return {};
  const v1::FanOut& items = task.fan_out();
  if (!items.has_range_first()) return "for each item";
  return std::to_string(items.range_last() - items.range_first() + 1) + " items";
}

}  // namespace

std::string describe_rules(const std::string& condition, v1::StepTrigger trigger, const std::string& items) {
  constexpr std::size_t condition_letters_max = 60;
  std::string text = items;
  const auto add = [&text](const std::string& more) { text += (text.empty() ? "" : ", ") + more; };
  if (trigger != v1::STEP_TRIGGER_UNSPECIFIED && trigger != v1::STEP_TRIGGER_COMPLETED) {
    std::string name = v1::StepTrigger_Name(trigger).substr(std::string_view{"STEP_TRIGGER_"}.size());
    for (char& letter : name) letter = static_cast<char>(std::tolower(static_cast<unsigned char>(letter)));
    add("when " + name);
  }
  if (!condition.empty()) {
    const bool is_long = condition.size() > condition_letters_max;
    add("if " + std::string{cut_utf8(condition, condition_letters_max)} + (is_long ? "..." : ""));
  }
  return text;
}

std::vector<graph_node> graph_of(const packed_plan& plan) {
  std::vector<graph_node> nodes;
  nodes.reserve(plan.size());
  for (std::size_t i = 0; i < plan.size(); ++i) {
    const v1::PlanStepSpec step = plan.step(i);
    nodes.push_back({step.name(),
                     {step.needs().begin(), step.needs().end()},
                     v1::TASK_STATE_UNSPECIFIED,
                     describe_rules(step.condition(), step.trigger(), describe_items(step.task()))});
  }
  return nodes;
}

std::string to_dot(const std::string& name, const std::vector<graph_node>& nodes) {
  std::string text = "digraph " + dot_quoted(name) +
                     " {\n  rankdir=LR;\n  node [shape=box, style=\"rounded,filled\", fillcolor=white];\n";
  for (const graph_node& node : nodes) {
    const std::string colour = colour_of(node.state);
    std::string looks = colour.empty() ? "" : "fillcolor=\"" + colour + "\"";
    if (!node.note.empty()) {
      looks += (looks.empty() ? "label=" : ", label=") + dot_quoted(node.name + "\n" + node.note);
    }
    text += "  " + dot_quoted(node.name) + (looks.empty() ? "" : " [" + looks + "]") + ";\n";
  }
  for (const graph_node& node : nodes) {
    for (const std::string& need : node.needs) text += "  " + dot_quoted(need) + " -> " + dot_quoted(node.name) + ";\n";
  }
  return text + "}\n";
}

std::string to_mermaid(const std::vector<graph_node>& nodes) {
  std::unordered_map<std::string, std::string> ids;
  std::string text = "flowchart LR\n";
  for (const graph_node& node : nodes) {
    const std::string id = "s" + std::to_string(ids.size());
    ids.emplace(node.name, id);
    text += "  " + id + "[" + mermaid_quoted(node.note.empty() ? node.name : node.name + "\n" + node.note) + "]\n";
  }
  for (const graph_node& node : nodes) {
    for (const std::string& need : node.needs) text += "  " + ids[need] + " --> " + ids[node.name] + "\n";
  }
  for (const graph_node& node : nodes) {
    const std::string colour = colour_of(node.state);
    if (!colour.empty()) text += "  style " + ids[node.name] + " fill:" + colour + "\n";
  }
  return text;
}

}  // namespace hive::plan_files
