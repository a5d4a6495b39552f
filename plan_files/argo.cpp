#include "plan_files/argo.hpp"

#include <algorithm>
#include <cstdio>
#include <filesystem>
#include <optional>
#include <utility>

#include "base/plan_flags.hpp"
#include "base/utf8.hpp"
#include "core/plan_validation/plan_validator.hpp"
#include "core/validation/limits.hpp"
#include "plan_files/argo/flattener.hpp"
#include "plan_files/argo/locks.hpp"
#include "plan_files/argo/pods.hpp"
#include "plan_files/argo/schedule.hpp"
#include "plan_files/default_limits.hpp"
#include "plan_files/file_text.hpp"
#include "plan_files/steps/rule_fields.hpp"

// Source: the fields of Argo Workflows, https://argo-workflows.readthedocs.io/en/latest/fields/

namespace hive::plan_files {
namespace {

const argo_keys spec_keys = {"activeDeadlineSeconds", "arguments",        "entrypoint",    "hooks",
                             "nodeSelector",          "onExit",           "parallelism",   "priority",
                             "retryStrategy",         "templateDefaults", "templates",     "synchronization",
                             "workflowTemplateRef",   "podSpecPatch",     "resourceClaims"};

std::map<std::string, std::string> read_texts_by_name(const std::optional<field>& map) {
  std::map<std::string, std::string> texts;
  if (!map) return texts;
  for (const auto& [name, value] : read_entries(*map)) texts[name] = value.node.is_null() ? "" : read_text(value);
  return texts;
}

/// Whether the step, or a step of its sub-plan, takes its items from this value.
bool loops_over(const v1::PlanStepSpec& step, const std::string& value) {
  const std::string& items = step.task().fan_out().items();
  if (items.starts_with("\"${{ " + value + " ") || items.starts_with("\"${{ " + value + ".filter(")) return true;
  const auto& inner = step.sub_plan().document().steps();
  return std::any_of(inner.begin(), inner.end(), [&](const v1::PlanStepSpec& one) { return loops_over(one, value); });
}

/// Reads one file into a plan.
class argo_reader {
 public:
  argo_reader(argo_library library, const argo_options& options)
      : library_(std::move(library)), findings_(options), schedule_(options.schedule) {}

  packed_plan read() {
    const argo_map root = library_.workflow();
    argo_map spec{find_spec(root)};
    read_arguments(spec);
    if (const auto reference = spec.find("workflowTemplateRef")) {
      if (const auto base = library_.find_spec(argo_map{*reference}, findings_)) {
        read_arguments(*base);
        spec.inherit(*base);
      }
    }
    spec.check_keys(spec_keys, findings_);
    check_pod_resources(spec, findings_);
    read_head(root, spec);
    std::vector<argo_flattener::made_step> steps;
    try {
      steps = flatten(spec);
    } catch (const refusal& refused) {
      findings_.add_mistake(refused);
    }
    findings_.finish();
    return checked(steps, spec);
  }

 private:
  field find_spec(const argo_map& root) {
    const field kind = root.require("kind");
    const std::string name = read_text(kind);
    if (name == "CronWorkflow") {
      const argo_map spec{root.require("spec")};
      read_argo_schedule(spec, findings_, schedule_);
      return spec.require("workflowSpec");
    }
    if (name != "Workflow" && name != "WorkflowTemplate" && name != "ClusterWorkflowTemplate") {
      refuse(kind, "must be Workflow, WorkflowTemplate, ClusterWorkflowTemplate or CronWorkflow, not '" + name + "'");
    }
    return root.require("spec");
  }

  void read_head(const argo_map& root, const argo_map& spec) {
    set_plan_flags(plan_.head());
    const auto metadata = root.find("metadata");
    const argo_map about = metadata ? argo_map{*metadata} : argo_map{};
    const auto name = about.has("name") ? about.find("name") : about.find("generateName");
    if (name) {
      std::string text = read_name(*name, limits.name_bytes_max);
      while (text.ends_with('-')) text.pop_back();
      plan_.head().set_name(text);
    }
    globals_.labels = read_texts_by_name(about.find("labels"));
    globals_.annotations = read_texts_by_name(about.find("annotations"));
    if (const auto entrypoint = spec.find("entrypoint")) globals_.entrypoint = read_text(*entrypoint);
    if (const auto deadline = spec.find("activeDeadlineSeconds")) {
      constexpr std::int64_t seconds_max = 1'000'000'000;
      plan_.head().set_deadline_ms(read_integer(*deadline, 1, seconds_max) * 1000);
    }
    if (root.require("kind").node.text() == "CronWorkflow" && library_.mentions("workflow.scheduledTime"))
      add_scheduled_time();
  }

  /// Those of a workflow come first, and replace those of its template.
  void read_arguments(const argo_map& spec) {
    const std::set<std::string> replaced = globals_.parameters;
    for (const field& item : listed_in(spec, "arguments", "parameters")) {
      const argo_map parameter{item};
      if (!replaced.contains(read_text(parameter.require("name")))) read_parameter(parameter);
    }
    for (field& item : listed_in(spec, "arguments", "artifacts")) artifacts_.push_back(std::move(item));
  }

  /// A schedule fills in the templates among a plan's arguments. A single run has to be given the time.
  void add_scheduled_time() {
    globals_.is_scheduled = globals_.parameters.insert("scheduled_time").second;
    if (!globals_.is_scheduled) return;
    v1::PlanParameter& parameter = *plan_.head().add_parameters();
    parameter.set_name("scheduled_time");
    parameter.set_type(v1::PlanParameter::TYPE_STRING);
    parameter.set_description("the time that this run is for");
    parameter.set_is_required(schedule_ == nullptr);
    if (schedule_ != nullptr) parameter.set_default_value(json("${{ schedule.fire_time }}").dump());
  }

  void read_parameter(const argo_map& from) {
    const field name = from.require("name");
    v1::PlanParameter& parameter = *plan_.head().add_parameters();
    parameter.set_name(read_name(name, limits.name_bytes_max));
    parameter.set_type(v1::PlanParameter::TYPE_STRING);  // as all parameters of Argo
    if (!globals_.parameters.insert(parameter.name()).second) {
      findings_.add_mistake(name, "there is another parameter '" + parameter.name() + "'");
    }
    const auto value = from.find("value") ? from.find("value") : from.find("default");
    if (value) parameter.set_default_value(json(read_text(*value)).dump());
    // What the cluster has in a ConfigMap is given with the plan.
    if (!value && !from.has("value")) parameter.set_is_required(true);
    if (const auto allowed = from.find("enum")) {
      json list = json::array();
      for (const field& item : read_items(*allowed)) list.push_back(read_text(item));
      parameter.set_allowed_values(list.dump());
    }
    if (const auto text = from.find("description")) parameter.set_description(read_text(*text));
  }

  std::vector<argo_flattener::made_step> flatten(const argo_map& spec) {
    const auto shared = spec.find("templateDefaults");
    argo_defaults defaults{spec, shared ? argo_map{*shared} : argo_map{}};
    defaults.templates.check_keys({"retryStrategy", "nodeSelector", "activeDeadlineSeconds", "timeout"}, findings_);
    argo_flattener flattener{std::move(defaults), globals_, library_, plan_.head(), findings_};
    if (const auto most = spec.find("parallelism")) {
      flattener.limit_parallel(static_cast<std::uint32_t>(read_integer(*most, 1, limits.plan_steps_max)));
    }
    read_argo_locks(spec, argo_scope{globals_}, false, findings_, *plan_.head().mutable_limits());
    const bool is_template_missing = spec.has("workflowTemplateRef") && !spec.has("templates");
    if (!is_template_missing) flattener.add_entrypoint(spec.require("entrypoint"), artifacts_);
    if (const auto handler = spec.find("onExit")) flattener.add_exit_handler(*handler);
    if (const auto hooks = spec.find("hooks")) {
      for (const auto& [event, hook] : read_entries(*hooks)) {
        if (event == "exit") {
          flattener.add_exit_handler(hook);
        } else {
          findings_.leave_out(hook, "only the hook 'exit' is supported");
        }
      }
    }
    flattener.tell_images();
    return flattener.steps();
  }

  /// A parameter that a loop goes over is a list, which is a JSON text in Argo.
  void find_lists(const std::vector<argo_flattener::made_step>& steps) {
    for (v1::PlanParameter& parameter : *plan_.head().mutable_parameters()) {
      const std::string name = "params" + member_named(parameter.name());
      const bool is_list =
          std::any_of(steps.begin(), steps.end(), [&](const auto& step) { return loops_over(step.spec, name); });
      if (!is_list) continue;
      parameter.set_type(v1::PlanParameter::TYPE_LIST);
      if (parameter.default_value().empty()) continue;
      const auto list = read_exact_json(json::parse(parameter.default_value()).get<std::string>());
      if (list && list->is_array()) parameter.set_default_value(json_text(*list));
    }
  }

  /// The rules of plans, so that whatever they refuse has its line.
  packed_plan checked(const std::vector<argo_flattener::made_step>& steps, const argo_map& spec) {
    find_lists(steps);
    for (const auto& step : steps) {
      v1::PlanStepSpec made = step.spec;
      find_templates(made);
      plan_.add(made);
    }
    if (steps.empty()) refuse(spec.where(), "has no steps");
    const auto fine = core::check_plan(plan_, limits);
    if (fine) return std::move(plan_);
    std::size_t index = 0;
    const bool is_step = std::sscanf(fine.failure().field.c_str(), "steps[%zu]", &index) == 1 && index < steps.size();
    if (!is_step) refuse(spec.where(), fine.failure().message);
    refuse(steps[index].origin, "as the step '" + steps[index].spec.name() + "': " + fine.failure().message);
  }

  argo_library library_;
  argo_findings findings_;
  v1::ScheduleSpec* schedule_;
  argo_globals globals_;
  std::vector<field> artifacts_;  // of `arguments`
  packed_plan plan_;
};

result<packed_plan> read_workflow(std::string_view text, const std::string& file_name,
                                  std::optional<std::string> folder, const argo_options& options) {
  try {
    return argo_reader{{text, file_name, std::move(folder)}, options}.read();
  } catch (const refusal& refused) {
    return refused.failure;
  }
}

}  // namespace

result<packed_plan> read_argo(std::string_view text, const std::string& file_name, const argo_options& options) {
  return read_workflow(text, file_name, std::nullopt, options);
}

result<packed_plan> read_argo_file(const std::string& path, const argo_options& options) {
  const std::string parent = std::filesystem::path{path}.parent_path().string();
  const auto folder = path == "-" ? std::nullopt : std::optional<std::string>{parent.empty() ? "." : parent};
  return read_named_file(path, [&](std::string_view text, const std::string& file_name) {
    return read_workflow(text, file_name, folder, options);
  });
}

}  // namespace hive::plan_files
