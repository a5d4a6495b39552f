#include <algorithm>
#include <cctype>
#include <unordered_map>

#include "base/text.hpp"
#include "base/utf8.hpp"
#include "core/expr/notation/characters.hpp"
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

/// The code point at the start of `text` if it must not be written as it is: a control character, which a terminal may
/// take for a command, a mark that changes the direction of text, or one that SVG cannot hold. Otherwise 0.
char32_t hidden_character(std::string_view text) {
  std::size_t length = 0;
  const char32_t point = expr::next_code_point(text, length);
  const bool is_control = (point < 0x20 && point != '\n') || (point >= 0x7F && point < 0xA0);
  const bool is_direction = point == 0x061C || point == 0x200E || point == 0x200F ||
                            (point >= 0x2028 && point <= 0x202E) || (point >= 0x2066 && point <= 0x2069);
  return is_control || is_direction || point == 0xFFFE || point == 0xFFFF ? point : 0;
}

/// Each hidden character becomes `before`, four hexadecimal digits and `after`.
std::string with_visible_controls(std::string_view text, const char* before, const char* after) {
  std::string shown;
  while (!text.empty()) {
    std::size_t length = 0;
    expr::next_code_point(text, length);
    if (const char32_t point = hidden_character(text); point == 0) {
      shown += text.substr(0, length);
    } else {
      shown += before;
      for (const unsigned shift : {12U, 8U, 4U, 0U}) shown += "0123456789ABCDEF"[(point >> shift) & 15U];
      shown += after;
    }
    text.remove_prefix(length);
  }
  return shown;
}

std::string label_of(const graph_node& node) {
  std::string note = node.note;
  std::replace_if(
      note.begin(), note.end(), [](char letter) { return letter == '\t' || letter == '\r'; }, ' ');
  return with_visible_controls(as_utf8(note.empty() ? node.name : node.name + "\n" + note), "<U+", ">");
}

/// Graphviz reads entities in labels, but not in ids.
std::string dot_escaped(const std::string& text, bool is_label) {
  std::string escaped;
  for (const char letter : text) {
    if (letter == '"' || letter == '\\') escaped += '\\';
    escaped += letter == '\n' ? "\\n" : letter == '&' && is_label ? "&amp;" : std::string{letter};
  }
  return escaped;
}

/// Different names give different ids. Graphviz keeps ids that begin with '%' for itself.
std::string dot_id(const std::string& name) {
  return (name.starts_with('%') ? "\"\\" : "\"") + with_visible_controls(dot_escaped(as_utf8(name), false), "\\u", "") +
         "\"";
}

/// Even in quotes, Mermaid reads Markdown, HTML, icons, formulas and some keywords. So only plain characters are
/// written as they are, and all others as entities.
std::string mermaid_quoted(const std::string& text) {
  const auto is_plain = [&](std::size_t at) {
    return at < text.size() &&
           (static_cast<unsigned char>(text[at]) >= 0x80 || std::isalnum(static_cast<unsigned char>(text[at])) != 0);
  };
  std::string quoted = "\"";
  bool has_letter = false;  // in this line; before one, "1. " and "- " would begin a list
  for (std::size_t at = 0; at < text.size(); ++at) {
    const char letter = text[at];
    const bool is_separator = has_letter && std::string_view{" .,-/='!()+?"}.find(letter) != std::string_view::npos &&
                              !(letter == ' ' && quoted.ends_with("direction"));
    if (letter == '\n') {
      quoted += "<br>";
    } else if (is_plain(at) || is_separator || (letter == '_' && at > 0 && is_plain(at - 1) && is_plain(at + 1))) {
      quoted += letter;
    } else {
      quoted += letter == '"'   ? "#quot;"
                : letter == '<' ? "#lt;"
                : letter == '>' ? "#gt;"
                                : "#" + std::to_string(int{letter}) + ";";
    }
    has_letter = letter != '\n' && (has_letter || (is_plain(at) && !expr::is_digit(letter)));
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
    add("when " + to_lower(v1::StepTrigger_Name(trigger).substr(std::string_view{"STEP_TRIGGER_"}.size())));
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
  std::string text =
      "digraph " + dot_id(name) + " {\n  rankdir=LR;\n  node [shape=box, style=\"rounded,filled\", fillcolor=white];\n";
  for (const graph_node& node : nodes) {
    const std::string colour = colour_of(node.state);
    std::string looks = colour.empty() ? "" : "fillcolor=\"" + colour + "\"";
    const std::string label = "\"" + dot_escaped(label_of(node), true) + "\"";
    if (label != dot_id(node.name)) looks += (looks.empty() ? "label=" : ", label=") + label;
    text += "  " + dot_id(node.name) + (looks.empty() ? "" : " [" + looks + "]") + ";\n";
  }
  for (const graph_node& node : nodes) {
    for (const std::string& need : node.needs) text += "  " + dot_id(need) + " -> " + dot_id(node.name) + ";\n";
  }
  return text + "}\n";
}

std::string to_mermaid(const std::vector<graph_node>& nodes) {
  std::unordered_map<std::string, std::string> ids;
  std::string text = "flowchart LR\n";
  for (const graph_node& node : nodes) {
    const std::string id = "s" + std::to_string(ids.size());
    ids.emplace(node.name, id);
    text += "  " + id + "[" + mermaid_quoted(label_of(node)) + "]\n";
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
