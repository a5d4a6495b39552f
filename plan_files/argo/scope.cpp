#include "plan_files/argo/scope.hpp"

#include <algorithm>
#include <format>
#include <functional>

#include "base/nearest_name.hpp"
#include "base/text.hpp"
#include "core/expr/expression.hpp"

namespace hive::plan_files {
namespace {

using step_kind = argo_step::kind;

/// The names from `first` on, with the dots between them: labels and parameters may have some.
std::string rest_of(const std::vector<std::string>& path, std::size_t first) {
  std::string text;
  for (std::size_t i = first; i < path.size(); ++i) text += (i == first ? "" : ".") + path[i];
  return text;
}

[[noreturn]] void refuse_tag(const std::vector<std::string>& path, const std::string& why) {
  throw argo_unsupported{"{{" + rest_of(path, 0) + "}}: " + why};
}

template <class Value>
const Value& find_named(const std::map<std::string, Value>& in, const std::string& name,
                        const std::vector<std::string>& path, const char* what) {
  const auto found = in.find(name);
  if (found != in.end()) return found->second;
  std::vector<std::string> names;
  for (const auto& [known, value] : in) names.push_back(known);
  refuse_tag(path, std::format("there is no {} '{}'{}", what, name, did_you_mean(name, names)));
}

argo_text of_json(const json& value) { return literal(plain_text(value)); }

argo_text look_up_item(const std::vector<std::string>& path, const argo_scope& scope) {
  if (scope.item) {
    if (path.size() == 1) return of_json(*scope.item);
    const std::string name = rest_of(path, 1);
    if (scope.item->is_object() && scope.item->contains(name)) return of_json((*scope.item)[name]);
    refuse_tag(path, "the item has no such field");
  }
  if (!scope.is_in_array) refuse_tag(path, "the step does not loop over items");
  return value_expression(path.size() == 1 ? "item" : "item" + member_named(rest_of(path, 1)));
}

/// A loop whose failure is allowed: its step completes also with items that have failed.
bool hides_failed_items(const argo_step& step) {
  return step.type == step_kind::array && (step.is_tolerated || step.is_continued);
}

argo_text status_of(const argo_step& step, const std::string& name) {
  return choice(
      {{"Succeeded", has_succeeded(step)}, {"Failed", has_failed(step)}, {"Skipped", name + ".state == 'skipped'"}});
}

argo_text find_artifact(const argo_values& in, const std::vector<std::string>& path, std::size_t first) {
  const auto found = in.find(artifact_key(rest_of(path, first)));
  if (found == in.end()) refuse_tag(path, "there is no artifact '" + rest_of(path, first) + "'");
  return found->second;
}

/// [{"NAME": "value", ...}], with an object for each item.
argo_text all_item_outputs(const std::vector<std::string>& path, const argo_step& step) {
  if (!step.missing_outputs.empty()) refuse_tag(path, step.missing_outputs.begin()->second);
  if (step.item_outputs.empty()) refuse_tag(path, "name one parameter");
  std::string members;
  for (const auto& [name, printer] : step.item_outputs)
    members += (members.empty() ? "" : ", ") + text_literal(name) + ": " + printer + ".results[i].output";
  return value_expression("range(" + step.item_outputs.begin()->second + ".count).map(i, {" + members + "})");
}

argo_text look_up_global_output(const std::vector<std::string>& path, const argo_globals& globals) {
  const std::string name = rest_of(path, 3);
  const auto found = globals.outputs->find(path[2] == "artifacts" ? artifact_key(name) : name);
  if (found == globals.outputs->end()) refuse_tag(path, "no earlier step sets this output");
  const std::optional<argo_text>& value = found->second;
  if (!value) refuse_tag(path, "is set by several steps or in a loop, which is not supported");
  return *value;
}

argo_text look_up_output(const std::vector<std::string>& path, const argo_step& step, const std::string& name) {
  const std::string& what = path.size() > 3 ? path[3] : path[2];
  if (what == "result") {
    if (step.type == step_kind::work) return expression(name + ".output");
    // What is JSON stands as such in the list, as in Argo.
    if (step.type == step_kind::array) {
      return value_expression(name + ".results.map(r, r.json == null ? r.output : r.json)");
    }
    refuse_tag(path, "the step runs no command, so it has no result");
  }
  if (what == "artifacts") {
    if (step.type == step_kind::array) refuse_tag(path, "the artifacts of a loop cannot be passed on");
    return find_artifact(step.outputs, path, 4);
  }
  if (what != "parameters") refuse_tag(path, "this variable is not supported");
  if (path.size() == 4) return all_item_outputs(path, step);
  const auto missing = step.missing_outputs.find(rest_of(path, 4));
  if (missing != step.missing_outputs.end()) refuse_tag(path, missing->second);
  return find_named(step.outputs, rest_of(path, 4), path, "output parameter");
}

argo_text look_up_step(const std::vector<std::string>& path, const argo_scope& scope) {
  if (path.size() == 2 && path[1] == "name") return literal(scope.step_name);
  if (path.size() < 3) refuse_tag(path, "this variable is not supported");
  static const argo_step_map none;
  const argo_step& step = find_named(scope.steps == nullptr ? none : *scope.steps, path[1], path, "earlier step");
  const std::string name = "steps" + member_named(step.name);
  if (step.type == step_kind::placeholder) return expression(name + ".output");
  if (path[2] == "outputs") return look_up_output(path, step, name);
  if (path[2] == "status") return status_of(step, name);
  if (path[2] == "exitCode" && step.type == step_kind::work) return value_expression(name + ".exit_code");
  refuse_tag(path, "this variable is not supported");
}

/// [{"name": "x", "value": "1"}], as Argo writes it.
std::string all_parameters(const std::set<std::string>& names) {
  std::string list;
  for (const std::string& name : names) {
    list += (list.empty() ? "" : ", ") + std::string{"{'name': "} + text_literal(name) + ", 'value': params" +
            member_named(name) + "}";
  }
  return "[" + list + "]";
}

argo_text look_up_workflow(const std::vector<std::string>& path, const argo_scope& scope) {
  const std::string what = path.size() > 1 ? path[1] : std::string{};
  const bool is_all = path.size() == 2 || (path.size() == 3 && path[2] == "json");
  if (scope.globals.is_in_sub_plan && (what == "uid" || what == "duration" || what == "failures" || what == "outputs"))
    refuse_tag(path, "is not supported in a template that is repeated for computed items");
  if (what == "outputs" && path.size() > 3) return look_up_global_output(path, scope.globals);
  if (what == "scheduledTime" && path.size() == 2 && scope.globals.is_scheduled)
    return expression("params.scheduled_time");
  if (is_all && what == "parameters") return value_expression(all_parameters(scope.globals.parameters));
  if (is_all && what == "labels") return literal(json(scope.globals.labels).dump());
  if (is_all && what == "annotations") return literal(json(scope.globals.annotations).dump());
  if (path.size() > 2) {
    const std::string name = rest_of(path, 2);
    if (what == "labels") return literal(find_named(scope.globals.labels, name, path, "label"));
    if (what == "annotations") return literal(find_named(scope.globals.annotations, name, path, "annotation"));
    if (what == "parameters" && scope.globals.parameters.contains(name)) {
      return expression("params" + member_named(name));
    }
    if (what == "parameters") refuse_tag(path, "the workflow has no such parameter");
  }
  if (path.size() == 2) {
    if (what == "name") return expression("plan.name");
    if (what == "uid") return value_expression("plan.id");
    if (what == "mainEntrypoint") return literal(scope.globals.entrypoint);
    if (what == "duration") return value_expression("double(plan.now_ms - plan.started_ms) / 1000.0");
    if (what == "failures") {
      return value_expression("plan.failed_steps.map(name, {'displayName': name, 'phase': 'Failed'})");
    }
    if (what == "status" && scope.is_at_end) {
      return choice({{"Succeeded", "plan.state == 'completed'"}, {"Failed", "plan.state != 'completed'"}});
    }
  }
  refuse_tag(path, "this variable is not supported");
}

argo_text look_up_tag(std::string_view tag, const argo_scope& scope) {
  if (tag.starts_with('=')) return value_expression(translate_expression(tag.substr(1), scope));
  const std::string name{trim(tag)};
  std::vector<std::string> path{{}};
  for (const char letter : name) {
    if (letter == '.') {
      path.emplace_back();
    } else {
      path.back() += letter;
    }
  }
  return look_up(path, scope);
}

/// Calls `on_unsupported` with each tag that a plan cannot say, and why; what it answers stands there then.
argo_text replace_tags(
    std::string_view text, const argo_scope& scope,
    const std::function<argo_text(std::string_view tag, const argo_unsupported& problem)>& on_unsupported) {
  argo_text made;
  while (true) {
    const std::size_t open = text.find("{{");
    const std::size_t close = open == std::string_view::npos ? open : text.find("}}", open);
    append(made, literal(text.substr(0, close == std::string_view::npos ? close : open)));
    if (close == std::string_view::npos) return made;
    const std::string_view tag = text.substr(open + 2, close - open - 2);
    try {
      append(made, look_up_tag(tag, scope));
    } catch (const argo_unsupported& problem) {
      append(made, on_unsupported(text.substr(open, close + 2 - open), problem));
    }
    text.remove_prefix(close + 2);
  }
}

}  // namespace

std::string has_succeeded(const argo_step& step) {
  const std::string name = "steps" + member_named(step.name);
  return both_hold(name + ".state == 'completed'",
                   hides_failed_items(step) ? "size(" + name + ".failed_items) == 0" : "");
}

std::string has_failed(const argo_step& step) {
  const std::string name = "steps" + member_named(step.name);
  std::string failed = name + ".state == 'failed'";
  if (hides_failed_items(step)) return one_holds(failed, "size(" + name + ".failed_items) > 0");
  if (step.type != step_kind::group) return failed;
  const std::string has_begun =
      step.start_step.empty() ? "" : "steps" + member_named(step.start_step) + ".state == 'completed'";
  return both_hold(has_begun, one_holds(failed, name + ".reason == 'upstream_failed'"));
}

argo_text look_up(const std::vector<std::string>& path, const argo_scope& scope) {
  const std::string& root = path.front();
  if (root == "item") return look_up_item(path, scope);
  if (root == "steps" || root == "tasks") return look_up_step(path, scope);
  if (root == "workflow") return look_up_workflow(path, scope);
  if (root == "inputs" && path.size() > 2 && path[1] == "parameters") {
    return find_named(scope.inputs, rest_of(path, 2), path, "input parameter");
  }
  if (const auto file = scope.paths.find(rest_of(path, 0)); file != scope.paths.end()) {
    argo_scope plain = scope;
    plain.paths.clear();
    return substitute(file->second, plain);
  }
  if (root == "inputs" && path.size() > 2 && path[1] == "artifacts") return find_artifact(scope.inputs, path, 2);
  if (root == "lastRetry" && scope.is_after_attempt && path.size() == 2) {
    if (path[1] == "exitCode") return value_expression("exit_code");
    if (path[1] == "status") return literal("Failed");
  }
  if (root == "retries") refuse_tag(path, "is not supported: read HIVE_ATTEMPT, which counts from 1");
  refuse_tag(path, "this variable is not supported");
}

argo_text substitute(std::string_view text, const argo_scope& scope) {
  return replace_tags(text, scope,
                      [](std::string_view, const argo_unsupported& problem) -> argo_text { throw problem; });
}

argo_text read_argo_text(const field& where, const argo_scope& scope, argo_findings& findings) {
  if (where.node.is_null()) return {};
  return replace_tags(read_text(where), scope, [&](std::string_view tag, const argo_unsupported& problem) {
    findings.leave_out(where, problem.why);
    return literal(tag);
  });
}

bool names_item(const std::string& text) {
  const auto parsed = expr::expression::parse(text);
  if (!parsed) return false;
  const auto names = parsed->references();
  return std::any_of(names.begin(), names.end(), [](const auto& name) { return name.front() == "item"; });
}

}  // namespace hive::plan_files
