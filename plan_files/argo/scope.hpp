#pragma once

#include <map>
#include <memory>
#include <optional>
#include <set>
#include <string>
#include <string_view>
#include <vector>

#include "plan_files/argo/findings.hpp"
#include "plan_files/argo/text.hpp"
#include "plan_files/yaml/yaml_json.hpp"

namespace hive::plan_files {

/// Parameters by their names, and artifacts by artifact_key(). An artifact is an expression that gives a file or null.
using argo_values = std::map<std::string, argo_text>;
inline std::string artifact_key(const std::string& name) { return "artifacts/" + name; }

/// What a step or task of the workflow has become, as others see it.
struct argo_step {
  enum class kind {
    work,         // a process
    array,        // a process for each item
    group,        // the steps of a nested template; `name` stands behind them
    approval,     // waits for a person
    idle,         // nothing that leaves a result
    placeholder,  // in the place of what a plan cannot say: has no values
  };
  kind type = kind::work;
  std::string name;               // of the plan's step
  std::string start_step;         // of a group: a step that has completed if the group has begun; empty: none
  std::vector<std::string> ends;  // the plan's steps that have ended when it has
  bool is_optional = false;       // may be passed over
  bool has_when = false;          // because of its own `when`
  bool is_continued = false;      // others go on after it has failed (continueOn)
  bool is_tolerated = false;      // others take care of its failure
  argo_values outputs;
  std::map<std::string, std::string> item_outputs;  // of an array: the step that prints each parameter, as "steps.NAME"
  std::map<std::string, std::string> missing_outputs;  // those that a plan cannot have, and why
};

/// By their names in the template.
using argo_step_map = std::map<std::string, argo_step>;

/// What the whole file says.
struct argo_globals {
  std::string entrypoint;
  std::map<std::string, std::string> labels;
  std::map<std::string, std::string> annotations;
  std::set<std::string> parameters;
  bool is_scheduled = false;    // a CronWorkflow that uses the parameter scheduled_time
  bool is_in_sub_plan = false;  // `plan` is not the workflow
  /// The outputs with a `globalName` so far; nothing for one that several steps set.
  std::shared_ptr<std::map<std::string, std::optional<argo_text>>> outputs =
      std::make_shared<std::map<std::string, std::optional<argo_text>>>();
  /// The parameters that stand for artifacts in outside stores, by where those are written.
  std::shared_ptr<std::map<std::string, std::string>> file_parameters =
      std::make_shared<std::map<std::string, std::string>>();
};

/// What the tags in a template can name.
struct argo_scope {
  const argo_globals& globals;
  argo_values inputs = {};
  const argo_step_map* steps = nullptr;           // those that come before; null: none
  std::string step_name = {};                     // of the step that uses the template
  std::optional<json> item = {};                  // of a loop that is written out
  bool is_in_array = false;                       // `item` is known when the plan runs
  bool is_at_end = false;                         // in an exit handler of the workflow
  bool is_after_attempt = false;                  // in a condition for another attempt
  std::map<std::string, std::string> paths = {};  // by tag, such as inputs.artifacts.NAME.path
};

/// The condition under which it has succeeded.
std::string has_succeeded(const argo_step& step);
/// The condition under which it has failed. A template of several steps has if something in it has.
std::string has_failed(const argo_step& step);

/// What a name such as {"inputs", "parameters", "x"} stands for. Throws argo_unsupported if a plan cannot say it.
argo_text look_up(const std::vector<std::string>& path, const argo_scope& scope);

/// An expression of Argo (`{{=...}}`, `expression:`) as one of a plan. Throws argo_unsupported.
std::string translate_expression(std::string_view text, const argo_scope& scope);

/// A `when:` as an expression that is true or false; empty: always. Throws argo_unsupported.
std::string translate_when(std::string_view text, const argo_scope& scope);

/// Replaces the tags `{{...}}`. Throws argo_unsupported.
argo_text substitute(std::string_view text, const argo_scope& scope);

/// The same for a text of the file. Tags that a plan cannot say are told to `findings`, and stay as they are.
argo_text read_argo_text(const field& where, const argo_scope& scope, argo_findings& findings);

/// Whether an expression names the item of an array.
bool names_item(const std::string& expression);

}  // namespace hive::plan_files
