#pragma once

#include <initializer_list>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <vector>

#include "plan_files/argo/depends.hpp"
#include "plan_files/argo/library.hpp"
#include "plan_files/argo/loop.hpp"
#include "plan_files/argo/work.hpp"

namespace hive::plan_files {

/// Writes the templates of a workflow out as the steps of one plan. A step that uses a template of several steps
/// becomes those, named "outer.inner". If others wait for it, a step "outer" without work stands behind them; if it may
/// be passed over, a step "outer.start" before them.
class argo_flattener {
 public:
  struct made_step {
    v1::PlanStepSpec spec;
    field origin;  // what it was made of
  };

  argo_flattener(argo_defaults defaults, const argo_globals& globals, argo_library& library, v1::PlanDocument& head,
                 argo_findings& findings);

  /// `parallelism` of the workflow, or of the template that it begins with.
  void limit_parallel(std::uint32_t steps_max);
  /// The template that the workflow begins with; its inputs are the workflow's parameters.
  void add_entrypoint(const field& name, const std::vector<field>& artifacts);
  /// An exit handler: a template's name, or a hook.
  void add_exit_handler(const field& handler);

  /// Tells that images are not used, and which ones the file names.
  void tell_images();

  [[nodiscard]] const std::vector<made_step>& steps() const { return steps_; }

 private:
  /// When a step begins.
  struct entry {
    std::vector<std::string> needs;
    v1::StepTrigger trigger = v1::STEP_TRIGGER_UNSPECIFIED;
    std::string condition;
    bool is_optional = false;  // what it needs may be passed over, and the step with it
  };
  /// Where the steps of a template go.
  struct place {
    std::string prefix;      // "outer."
    entry first;             // of the steps that wait for no other in the template
    std::string start_step;  // a step that is passed over if all of the template is; empty: none
  };
  /// How a step stands among the others of its template.
  struct role {
    bool is_needed = false;     // others wait for it
    bool is_tolerated = false;  // others take care of its failure
    bool is_queried = false;    // others ask whether it has failed
  };
  struct dag_task;
  /// The `parallelism` of a template counts its own steps, and a nested template as one. Each step takes a lane, and
  /// waits for the step that had the lane before it.
  struct lanes {
    std::size_t count = 0;                       // 0: no limit
    std::vector<std::vector<std::string>> ends;  // of the last step in each lane that has been used
    std::size_t next = 0;
  };

  // flattener.cpp: one step and its template.
  void add_root(const field& name, const std::map<std::string, argo_text>& arguments, bool is_at_end);
  argo_step add_call(const argo_map& call, const argo_scope& scope, const place& at, entry begin, role as);
  std::optional<argo_loop> read_loop(const argo_map& call, const argo_map& used, const argo_scope& scope);
  argo_step add_rounds(const argo_map& call, const argo_map& used, const std::vector<json>& items,
                       const argo_scope& scope, const place& at, entry begin, role as);
  argo_step add_once(const argo_map& call, const argo_map& used, const argo_loop& loop, const argo_scope& scope,
                     const std::string& name, entry begin, role as);
  argo_step add_template(const argo_map& used, const argo_scope& scope, const std::string& name, const entry& begin,
                         role as, const v1::FanOut* items);
  argo_step add_work(const argo_map& used, const argo_scope& scope, const std::string& name, entry begin, role as,
                     const v1::FanOut* items);
  argo_step add_placeholder(const field& origin, const std::string& name, const entry& begin);
  argo_step add_idle(const field& origin, const std::string& name, const entry& begin);
  /// Returns the steps that have ended when the hooks have.
  std::vector<std::string> add_hooks(const argo_map& call, const argo_scope& scope, const place& at,
                                     const argo_step& done);
  std::vector<std::string> add_hook(const field& name, const std::map<std::string, argo_text>& arguments,
                                    const argo_scope& scope, const std::string& step, const argo_step& done);
  void add(v1::PlanStepSpec spec, const entry& begin, const field& origin);
  std::string unused_name(const std::string& wanted);
  std::string read_when(const argo_map& call, const argo_scope& scope);

  // templates.cpp: what a template is given, and gives.
  std::optional<argo_map> find_template(const argo_map& call, const argo_scope& scope);
  std::map<std::string, argo_text> read_arguments(const argo_map& call, const argo_scope& scope);
  std::map<std::string, argo_text> read_inputs(const argo_map& used, const std::map<std::string, argo_text>& arguments);
  void read_outputs(const argo_map& used, const argo_scope& scope, argo_step& step);
  void check_template(const argo_map& used);

  /// Makes the templates of a spec those that `template` names.
  void use_templates(const argo_map& spec);
  void publish_outputs(const argo_map& used, const argo_step& step);

  // artifacts.cpp: files.
  /// The file that an artifact comes from; nothing if it names no source.
  std::optional<argo_text> read_artifact(const argo_map& artifact, const argo_scope& scope);
  argo_text add_raw_artifact(const std::string& name, const field& data, const argo_scope& scope);
  /// An artifact in an outside store becomes a parameter of the plan.
  argo_text add_file_parameter(const argo_map& artifact, const field& store);
  void read_input_artifacts(const argo_map& used, const argo_values& arguments, argo_values& inputs);
  void wait_for_raw_artifacts(const v1::PlanStepSpec& step, const field& origin, entry& begin);
  static argo_scope with_paths(const argo_map& used, const argo_scope& scope);
  /// A parameter that nothing reads is not collected, so that its step needs no files.
  [[nodiscard]] bool is_parameter_used(const argo_map& parameter) const;
  void read_files(const argo_map& used, const argo_scope& scope, v1::PlanStepSpec& step, argo_step& made);
  /// Call right after the step has been added.
  void add_parameter_steps(const argo_map& used, const argo_scope& scope, argo_step& made);
  void read_memoize(const argo_map& used, const argo_scope& scope, v1::PlanStepSpec& step);

  // sub_plan.cpp
  argo_step add_sub_plan(const argo_map& used, const argo_scope& scope, const std::string& name, entry begin, role as,
                         const v1::FanOut& items);

  // graph.cpp, dag.cpp: the steps of a template, and their order.
  argo_step add_group(const argo_map& used, const argo_scope& scope, const std::string& name, const entry& begin,
                      role as);
  std::vector<argo_step> add_stages(const field& stages, const argo_scope& scope, argo_step_map& known, const place& at,
                                    bool is_needed);
  std::vector<argo_step> add_dag(const argo_map& dag, const argo_scope& scope, argo_step_map& known, const place& at,
                                 bool is_needed);
  static std::vector<dag_task> read_tasks(const argo_map& dag);
  static void read_depends(std::vector<dag_task>& tasks, std::size_t at,
                           const std::map<std::string, std::size_t>& places);
  static std::vector<std::size_t> order_of(const std::vector<dag_task>& tasks);
  static bool succeeds(const std::vector<dag_task>& tasks, const std::vector<std::size_t>& order,
                       std::initializer_list<std::size_t> failing,
                       argo_depends::outcome how = argo_depends::outcome::failed);
  static bool runs_without_failure(const std::vector<dag_task>& tasks, const std::vector<std::size_t>& order,
                                   std::size_t wanted);
  static bool find_tolerated(std::vector<dag_task>& tasks, const std::vector<std::size_t>& order);
  void add_failure_check(const argo_map& dag, const std::vector<dag_task>& tasks, const std::vector<std::size_t>& order,
                         const argo_step_map& known, const place& at);
  void keep_targets(const argo_map& dag, const argo_scope& scope, std::vector<dag_task>& tasks,
                    std::vector<std::size_t>& order);
  static std::string has_started(const std::string& start_step);
  static entry entry_after(const std::vector<argo_step>& before, const place& at);
  static entry entry_of(const argo_depends& depends, const argo_step_map& known, const place& at);
  void continue_after_failure(const argo_step& step);
  void read_parallelism(const argo_map& used, bool is_whole_plan);
  [[nodiscard]] bool calls_group(const argo_map& used) const;
  /// Makes `begin` wait for a lane, or for all of them if the step is an array. Returns the lanes.
  std::vector<std::size_t> wait_for_lanes(const field& origin, const std::string& name, bool is_array, entry& begin);
  /// Delays a step until `skipped` has ended, which is always skipped and so does not change whether the step runs.
  static void wait_for(const argo_step& skipped, entry& begin);
  argo_step close_group(const field& origin, const std::string& name, const std::vector<argo_step>& last,
                        const place& at, bool is_needed);

  argo_defaults defaults_;
  const argo_globals& globals_;
  argo_library& library_;
  v1::PlanDocument& head_;
  argo_findings& findings_;
  std::map<std::string, field> templates_;
  std::vector<std::string> open_templates_;  // the places of those that are being written out
  std::vector<made_step> steps_;
  std::size_t other_steps_ = 0;         // in sub-plans and enclosing plans
  std::vector<std::string> raw_steps_;  // that write raw artifacts
  std::set<std::string> names_;
  std::vector<field> images_;
  lanes lanes_;                       // of the template that is being written out
  std::uint32_t items_parallel_ = 0;  // items of an array that may run at a time; 0: any number
  bool has_tolerated_approval_ = false;
  bool is_at_end_ = false;  // the steps of an exit handler are written
};

}  // namespace hive::plan_files
