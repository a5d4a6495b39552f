#include "tests/mixed_plans/generation/plan_generator.hpp"

#include <algorithm>
#include <nlohmann/json.hpp>
#include <utility>
#include <vector>

#include "tests/mixed_plans/generation/expression_generator.hpp"

// NOLINTBEGIN(misc-no-recursion): sub-plans are at most plan_depth_max deep
namespace hive::test::mixed {
namespace {

using json = nlohmann::ordered_json;

constexpr int plan_depth_max = 3;
constexpr int plan_copies_max = 9;  // a sub-plan is left out where the arrays above would start more of it

struct step_draft {
  json fields;
  known_step known;
  expression_scope scope;
};

/// Writes one plan. The plans inside it get writers of their own.
class plan_writer {
 public:
  plan_writer(dice& random, const plan_materials& materials, int depth, int copies)
      : random_(random), materials_(materials), depth_(depth), copies_(copies) {}

  json write(int steps_max) {
    json plan;
    plan["params"] = {{"n", 1}, {"list", {1, 2}}, {"file", {{"type", "object"}}}};
    if (random_.wants("default file", 4)) plan["params"]["file"]["default"] = json::parse(materials_.file_value());
    if (materials_.has_external_inputs) plan["params"]["data"] = {{"type", "external"}, {"default", location()}};
    if (random_.is_one_in(3)) plan["defaults"]["cache"] = true;
    add_policies(plan);
    std::vector<known_step> steps;
    for (int count = random_.between(1, steps_max); count > 0; --count) {
      step_draft step = write_step("s" + std::to_string(steps.size()), steps, {});
      plan["steps"].push_back(std::move(step.fields));
      steps.push_back(step.known);
    }
    if (random_.wants("finally", 4)) add_finally(plan, steps);
    if (random_.wants("result", 3)) plan["result"] = random_expression(random_, {steps}, shape::any);
    if (random_.wants("plan outputs", 3)) plan["outputs"]["out"] = random_expression(random_, {steps}, shape::file);
    return plan;
  }

 private:
  std::string duration() { return random_.text({"10ms", "200ms", "2s", "30s"}); }

  std::string location() { return random_.text({"/data/a", "/data/b", "/data/a/part"}); }

  void add_policies(json& plan) {
    if (random_.is_one_in(2)) plan["failure_policy"] = "continue";
    if (random_.wants("plan max_parallel", 5)) plan["max_parallel"] = random_.between(1, 3);
    if (random_.wants("deadline", 12)) plan["deadline"] = duration();
    if (random_.wants("plan limits", 10)) plan["limits"].push_back(random_.text({"db", "db:a"}));
    if (random_.wants("plan labels", 4)) plan["labels"]["team"] = "web";
  }

  void add_finally(json& plan, const std::vector<known_step>& steps) {
    std::vector<known_step> earlier;
    for (int count = random_.between(1, 2); count > 0; --count) {
      step_draft step = write_step("f" + std::to_string(earlier.size()), earlier, {steps, false, true});
      if (random_.is_one_in(4)) step.fields["fails_plan"] = false;
      plan["finally"].push_back(std::move(step.fields));
      earlier.push_back(step.known);
    }
    if (random_.wants("finally_timeout", 4)) plan["finally_timeout"] = duration();
  }

  step_draft write_step(const std::string& name, const std::vector<known_step>& earlier, expression_scope scope) {
    step_draft step{{{"name", name}}, {name}, std::move(scope)};
    for (const known_step& need : earlier) {
      if (random_.is_one_in(2)) continue;
      step.fields["needs"].push_back(need.name);
      step.scope.steps.push_back(need);
    }
    add_conditions(step);
    if (!step.scope.is_finally && step.fields.contains("if") && random_.wants("end_plan", 6)) {
      step.fields["end_plan"] = random_.text({"completed", "failed"});
      return step;
    }
    add_item_sources(step);
    if (!step.known.is_array && random_.is_one_in(8)) add_groups(step);
    if (!step.known.is_array && random_.wants("array", 4)) add_items(step);
    const int copies = copies_ * (step.known.is_array ? 3 : 1);
    if (depth_ < plan_depth_max && copies <= plan_copies_max && random_.wants("sub-plan", 5)) {
      add_sub_plan(step, copies);
    } else if (random_.wants("wait", 7)) {
      add_wait(step);
    } else {
      add_work(step);
    }
    if (random_.wants("allow_failure", 5)) {
      step.fields["allow_failure"] =
          random_.is_one_in(4) ? json("${{ " + random_condition(random_, step.scope) + " }}") : json(true);
    }
    return step;
  }

  void add_conditions(step_draft& step) {
    if (random_.wants("if", 7)) step.fields["if"] = random_condition(random_, step.scope);
    if (!step.fields.contains("needs")) return;
    // A plan is refused unless it says whether a step runs past a gate, or past a need that is skipped.
    const bool has_gate = std::ranges::any_of(step.scope.steps, &known_step::is_gate);
    if (random_.wants("when", 4)) {
      step.fields["when"] = random_.text({"completed", has_gate ? "completed" : "all_completed", "none_failed",
                                          "any_completed", "failed", "ended", "always"});
    } else if (has_gate || step.fields["needs"].size() > 1) {
      step.fields["when"] = "completed";
    }
  }

  void add_item_sources(step_draft& step) {
    if (step.scope.is_finally) return;
    for (known_step& need : step.scope.steps) {
      if (!need.is_array || !random_.wants("items_of", 2)) continue;
      step.fields["items_of"].push_back(need.name);
      // From here on, the step's expressions read the earlier item.
      need.name += ".item";
      need.is_array = false;
      step.known.is_array = step.scope.has_item = true;
    }
  }

  static void add_groups(step_draft& step) {
    step.fields["foreach"] = json::parse(R"([{"x": 2, "y": "b"}, {"x": 1, "y": "a"}, {"x": 2, "y": "a"}])");
    step.fields["group_by"] = "x";
    step.known.is_array = step.scope.has_item = true;
  }

  void add_items(step_draft& step) {
    json& fields = step.fields;
    switch (random_.below(8)) {
      case 0:
        fields["array"] = "1-" + std::to_string(random_.between(1, copies_ == 1 ? 6 : 2));
        break;
      case 1:
        fields["foreach"] = {{"x", {1, 2}}, {"y", json::array({"a"})}};
        if (random_.is_one_in(2)) fields["foreach"]["y"] = random_template(random_, step.scope, shape::list);
        break;
      case 2:
        fields["foreach"] = random_template(random_, step.scope, shape::file);
        break;
      case 3:
        fields["foreach"] = json::array({json::parse(materials_.file_value()), nullptr});
        break;
      case 4:
      case 5:
        fields["foreach"] = random_template(random_, step.scope, shape::list);
        break;
      default:
        fields["foreach"] = {1, 2, 1};
    }
    if (random_.wants("name_by", 2)) fields["name_by"] = "n${{ 9 - item_index }}";
    if (random_.is_one_in(4)) fields["max_parallel"] = random_.between(1, 2);
    if (random_.is_one_in(4)) fields["max_failures"] = random_.between(0, 2);
    step.known.is_array = step.scope.has_item = true;
  }

  void add_sub_plan(step_draft& step, int copies) {
    json& fields = step.fields;
    if (materials_.definitions > 0 && copies < plan_copies_max && random_.is_one_in(3)) {
      fields["plan"]["definition"] = definition_name(random_.below(materials_.definitions));
    } else {
      fields["plan"] = plan_writer{random_, materials_, depth_ + 1, copies}.write(2);
      step.known.has_output = fields["plan"].contains("outputs");
    }
    if (random_.is_one_in(3)) fields["params"]["n"] = random_template(random_, step.scope, shape::number);
    if (random_.is_one_in(4)) fields["params"]["list"] = random_template(random_, step.scope, shape::list);
    if (random_.is_one_in(2)) fields["params"]["file"] = random_template(random_, step.scope, shape::file);
    if (materials_.has_external_inputs && random_.is_one_in(2))
      fields["params"]["data"] = random_.is_one_in(2) ? "${{ params.data }}" : location();
    add_attempt_rules(step);
    add_placement(step);
  }

  void add_wait(step_draft& step) {
    json& wait = step.fields["wait"];
    if (random_.is_one_in(4)) {
      wait = duration();
      return;
    }
    if (random_.is_one_in(2)) {
      wait["signal"] = "go";
    } else {
      step.known.is_gate = true;
      wait["approval"]["prompt"] = "Continue?";
      if (!step.known.is_array && random_.is_one_in(4)) wait["approval"]["early"] = true;
    }
    if (random_.is_one_in(3)) {
      wait["timeout"] = duration();
      wait["on_timeout"] = random_.text({"fail", "skip", "complete"});
    }
  }

  void add_work(step_draft& step) {
    json& fields = step.fields;
    step.known.returns = random_.one_of({shape::number, shape::list, shape::file});
    const std::string type = step.known.returns == shape::number ? "number"
                             : step.known.returns == shape::list ? "list"
                                                                 : "file";
    if (random_.wants("process", 5) || (materials_.has_external_inputs && random_.is_one_in(2))) {
      fields["argv"] = {"print-" + type, random_template(random_, step.scope, shape::any)};
      if (materials_.has_external_inputs)
        fields["files"]["data"] = random_.is_one_in(2) ? json("${{ params.data }}") : json{{"external", location()}};
      if (random_.wants("on_exit", 3)) {
        fields["on_exit"]["1"] = step.scope.is_finally
                                     ? random_.text({"complete", "fail", "skip"})
                                     : random_.text({"complete", "fail", "skip", "complete_plan", "fail_plan"});
      }
    } else {
      fields["type"] = random_.wants("function", 5) ? "function" : type;
      if (random_.is_one_in(2)) fields["payload"]["value"] = random_template(random_, step.scope, shape::any);
      if (random_.wants("payload file", 8)) fields["payload"]["file"] = json::parse(materials_.file_value());
    }
    if (random_.wants("input file", 5)) fields["files"]["in"] = random_template(random_, step.scope, shape::file);
    if (!fields.contains("files") && random_.is_one_in(6))
      fields["files"].push_back(random_template(random_, step.scope, shape::file));
    if (random_.wants("output file", 4)) add_output(step);
    add_attempt_rules(step);
    if (!fields.contains("repeat") && random_.wants("cache", 4))
      fields["cache"] = random_.is_one_in(3) ? json{{"ttl", duration()}} : json(true);
    add_placement(step);
    add_worker_needs(step);
  }

  void add_output(step_draft& step) {
    json& output = step.fields["outputs"]["out"];
    const bool is_glob = random_.wants("glob", 3);
    const bool is_template = random_.wants("output template", 3);
    const char* const path_template = step.scope.has_item ? "out${{ item_index }}" : "out${{ 1 + 1 }}";
    output[is_glob ? "glob" : "path"] = is_template ? path_template : "out";
    if (random_.is_one_in(3)) output["optional"] = true;
    if (random_.is_one_in(4)) output["always"] = true;
    step.known.has_output = true;
  }

  void add_attempt_rules(step_draft& step) {
    json& fields = step.fields;
    if (random_.is_one_in(2)) fields["retry"] = {{"max_attempts", random_.between(1, 3)}, {"backoff", "20ms"}};
    if (random_.wants("retry.when", 10)) fields["retry"]["when"] = random_.text({"attempt < 2", "json == 1"});
    if (random_.wants("timeouts", 8)) {
      const std::string kind = fields.contains("plan") || step.known.is_array ? random_.text({"run", "total"})
                                                                              : random_.text({"queue", "run", "total"});
      fields["timeouts"][kind] = duration();
    }
    if (random_.wants("repeat", 12)) {
      step.known.is_gate = true;
      fields["repeat"] = {{"until", random_.text({"round == 1", "json == 1", "false"})},
                          {"every", "100ms"},
                          {"max", 2},
                          {"on_max", random_.text({"fail", "skip", "complete"})}};
    }
    if (random_.wants("delay", 12)) fields["delay"] = duration();
  }

  void add_placement(step_draft& step) {
    json& fields = step.fields;
    if (random_.wants("limits", 6)) {
      const bool has_own_key = step.scope.has_item && random_.is_one_in(3);
      fields["limits"].push_back(has_own_key ? json{{"name", "db"}, {"key", "${{ item_index }}"}}
                                             : json(random_.text({"db", "db:a", "db:a=2", "api"})));
    }
    if (random_.wants("queue", 8)) fields["queue"] = "side";
    if (random_.wants("priority", 8)) fields["priority"] = random_template(random_, step.scope, shape::number);
    if (random_.wants("fairness", 8)) fields["fairness"] = random_.text({"ann", "bob"});
  }

  void add_worker_needs(step_draft& step) {
    json& fields = step.fields;
    if (random_.wants("resources", 5)) {
      fields["resources"] = random_.one_of<json>({
          {{"cpus", random_.one_of({0.5, 1.0, 2.0})}},
          {{"gpus", 1}, {"memory", "1GiB * attempt"}},
          {{"cpus", "all"}},
          {{"cpus", random_template(random_, step.scope, shape::number)}},
          {{"variants", json::array({{{"gpus", 2}}, {{"cpus", 1}}})}},
      });
    }
    if (random_.wants("requires", 20)) fields["requires"] = "rare";
    if (fields.contains("needs") && random_.wants("same_worker_as", 12))
      fields["same_worker_as"] = {{"step", fields["needs"][0]}, {"soft", random_.is_one_in(2)}};
  }

  dice& random_;
  const plan_materials& materials_;
  int depth_;
  int copies_;  // about how many times the plan runs
};

}  // namespace

std::string random_plan_file(dice& random, const plan_materials& materials, int steps_max) {
  const json plan = plan_writer{random, materials, 0, 1}.write(steps_max);
  std::string text;
  for (const auto& [name, value] : plan.items()) {
    const bool has_steps = name == "steps" || name == "finally";
    text += name + (has_steps ? ":\n" : ": " + value.dump() + "\n");
    if (!has_steps) continue;
    for (const json& step : value) text += "  - " + step.dump() + "\n";
  }
  return text;
}

std::string random_arguments(dice& random, const plan_materials& materials) {
  json arguments = json::object();
  if (random.is_one_in(2)) arguments["n"] = random.between(0, 3);
  if (random.is_one_in(4)) arguments["list"] = json::parse(random.text({"[]", "[null]", R"([1,"a",[2]])"}));
  if (!random.is_one_in(3)) arguments["file"] = json::parse(materials.file_value());
  return arguments.dump();
}

}  // namespace hive::test::mixed
// NOLINTEND(misc-no-recursion)
