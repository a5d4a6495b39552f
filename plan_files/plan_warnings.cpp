#include "plan_files/plan_warnings.hpp"

#include <algorithm>
#include <iterator>
#include <sstream>
#include <unordered_set>

#include "core/expr/text_template.hpp"
#include "core/plan_validation/expression_names.hpp"
#include "core/plan_validation/plan_parameters.hpp"
#include "plan_files/steps/step_reader.hpp"

namespace hive::plan_files {
namespace {

constexpr std::size_t warnings_max = 10;

bool is_shell(const json& program) {
  if (!program.is_string()) return false;
  const auto& text = program.get_ref<const std::string&>();
  const std::string name = text.substr(text.rfind('/') + 1);
  return name == "sh" || name == "bash" || name == "dash" || name == "zsh";
}

/// What a shell reads of this process; empty if none does.
std::string shell_text_of(const std::string& payload) {
  const json process = json::parse(payload, nullptr, false);
  if (!process.is_object()) return {};
  const auto text_of = [](const json& value) { return value.is_string() ? value.get<std::string>() : std::string{}; };
  if (const json argv = process.value("argv", json{}); argv.is_array())
    return argv.size() > 2 && is_shell(argv[0]) && text_of(argv[1]).starts_with('-') && text_of(argv[1]).ends_with('c')
               ? text_of(argv[2])
               : "";
  const std::string script = text_of(process.value("script", json{}));
  if (const json interpreter = process.value("interpreter", json{}); interpreter.is_array())
    return !interpreter.empty() && is_shell(interpreter[0]) ? script : "";
  std::istringstream first_line(script.substr(0, script.find('\n')));
  const bool names_shell = std::any_of(std::istream_iterator<std::string>(first_line), {},
                                       [](const std::string& word) { return is_shell(word); });
  return names_shell || !script.starts_with("#!") ? script : "";
}

/// Whether somebody else than the plan's author can choose a text for it.
bool is_foreign_text(const std::vector<std::string>& path, const v1::PlanStepSpec& step, const v1::PlanDocument& head,
                     const expr::type_lookup& types) {
  const expr::value type = types(path);
  if (type.is_int() || type.is_bool() || path.front() == "plan") return false;
  if (path.front() == "params" && path.size() > 1) {
    return std::any_of(head.parameters().begin(), head.parameters().end(), [&](const v1::PlanParameter& one) {
      return one.name() == path[1] && one.allowed_values().empty() &&
             core::type_of(one) != v1::PlanParameter::TYPE_NUMBER;
    });
  }
  if (path.front() == "item") return step.task().fan_out().SerializeAsString().find("${{") != std::string::npos;
  return path.front() != "steps" || path.size() != 3 || (path[2] != "state" && path[2] != "reason");
}

/// Whether a quote() stands between the shell's own quotation marks, which undo it. Line by line: comments have
/// apostrophes.
bool has_quoted_quote(std::string_view text) {
  std::string open;  // quotation marks and parentheses, the innermost last
  for (std::size_t at = 0; at < text.size(); ++at) {
    const char within = open.empty() ? ' ' : open.back();
    const bool is_quoted = within == '"' || within == '\'';
    const std::string_view rest = text.substr(at);
    if (rest.starts_with("${{")) {
      const std::string_view expression = rest.substr(0, rest.find("}}"));
      if (is_quoted && expression.find("quote(") != std::string_view::npos) return true;
      at += expression.size();
    } else if (rest[0] == '\n') {
      open.clear();
    } else if (!open.empty() && rest[0] == (is_quoted ? within : ')')) {
      open.pop_back();
    } else if (within != '\'' && rest[0] == '\\') {
      ++at;
    } else if (within != '\'' && rest.starts_with("$(")) {
      open += '(';
    } else if (!is_quoted && (rest[0] == '"' || rest[0] == '\'')) {
      open += rest[0];
    }
  }
  return false;
}

/// How a shell would read such a value as commands; empty if it would not.
std::string find_injection(const v1::PlanStepSpec& step, const v1::PlanDocument& head, const expr::type_lookup& types) {
  if (!step.has_templates() || step.task().type() != process_type) return {};
  const std::string source = shell_text_of(step.task().payload());
  if (has_quoted_quote(source))
    return "quote() does not prevent shell injection inside quotation marks: move it outside them";
  const auto text = expr::text_template::parse(source);
  if (!text) return {};
  for (const auto& path : text->unquoted_references()) {
    if (!is_foreign_text(path, step, head, types)) continue;
    std::string name;
    for (const std::string& part : path) name += (name.empty() ? "" : ".") + part;
    return "the shell would run any commands in " + name + "; wrap it in quote(), or pass it through env or argv";
  }
  return {};
}

}  // namespace

std::vector<std::string> find_warnings(const packed_plan& plan) {
  std::vector<std::string> warnings;
  const expr::type_lookup types = core::types_of_names(plan.head());
  std::unordered_set<std::string_view> conditional;
  std::vector<std::size_t> plain;  // steps that do not say when they run
  v1::PlanStepSpec step;
  for (std::size_t i = 0; i < plan.size() && warnings.size() <= warnings_max; ++i) {
    plan.read_step(i, step);
    if (!step.condition().empty()) {
      conditional.insert(plan.name(i));
    } else if (step.trigger() == v1::STEP_TRIGGER_UNSPECIFIED && !step.needs().empty()) {
      plain.push_back(i);
    }
    if (step.trigger() == v1::STEP_TRIGGER_FAILED && step.needs().empty())
      warnings.push_back("step " + step.name() +
                         ": 'when: failed' checks the step's needs, but it has none, so it never runs; " +
                         (step.is_finally() ? "use \"if: plan.state == 'failed'\"" : "list steps in 'needs'"));
    if (const std::string how = find_injection(step, plan.head(), types); !how.empty())
      warnings.push_back("step " + step.name() + ": " + how);
  }
  for (std::size_t i = 0; !conditional.empty() && i < plain.size() && warnings.size() <= warnings_max; ++i) {
    plan.read_step(plain[i], step);
    if (std::all_of(step.needs().begin(), step.needs().end(),
                    [&](const auto& need) { return conditional.contains(need); }))
      warnings.push_back("step " + step.name() +
                         ": all of its needs have an 'if', so it is skipped when none of them runs; set 'when: "
                         "completed' if you intend that, or else 'when: none_failed'");
  }
  warnings.resize(std::min(warnings.size(), warnings_max + 1));
  if (warnings.size() > warnings_max) warnings.back() = "further warnings are not shown";
  return warnings;
}

}  // namespace hive::plan_files
