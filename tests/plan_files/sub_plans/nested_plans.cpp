#include "tests/plan_files/sub_plans/nested_plans.hpp"

#include <algorithm>
#include <utility>

#include "core/plan_validation/sub_plan_rules.hpp"
#include "core/queries/queries.hpp"
#include "core/scope/array_rows.hpp"
#include "core/state/rules_level.hpp"
#include "plan_files/included_files.hpp"

namespace hive::core {

result<v1::PlanDocument> nested_plans::read_document(const std::string& yaml) const {
  const auto read = plan_files::read_plan_with_includes(yaml, "main.yaml", [&](const std::string& path) {
    return files.contains(path) ? result<std::string>{files.at(path)}
                                : error{errc::not_found, path + ": cannot be opened", {}};
  });
  if (!read) return read.failure();
  return read->document();
}

result<v1::Command> nested_plans::prepare(const std::string& yaml, const std::string& arguments) const {
  auto read = read_document(yaml);
  if (!read) return read.failure();
  read->set_arguments(arguments);
  if (const auto checked = validate_plan(v1::PlanDocument{*read}, {}); !checked) return checked.failure();
  v1::Command command = create_command(*std::move(read));
  command.mutable_create_plan()->mutable_begin()->mutable_document()->clear_sub_plans();
  return command;
}

std::string nested_plans::refusal_of(const std::string& yaml, const std::string& arguments) {
  const auto command = prepare(yaml, arguments);
  return command ? apply(*command).status().message() : command.failure().message;
}

std::uint64_t nested_plans::submit(const std::string& yaml, const std::string& arguments) {
  const auto command = prepare(yaml, arguments);
  INFO((command ? "" : command.failure().message));
  REQUIRE(command);
  adopt(applied(*command));
  tick_all();
  return plan;
}

void nested_plans::define(const std::string& name, const std::string& yaml) {
  const auto read = read_document(yaml);
  REQUIRE(read);
  v1::Command command;
  v1::DefinePlan& definition = *command.mutable_define_plan();
  definition.set_name(name);
  *definition.mutable_document() = *read;
  *definition.mutable_create_plan() = create_command(without_required_parameters(*read)).create_plan();
  applied(std::move(command));
}

void nested_plans::signal(std::uint64_t to, const std::string& name, const std::string& value) {
  v1::Command command;
  command.mutable_signal_task()->set_task_id(to);
  command.mutable_signal_task()->set_name(name);
  command.mutable_signal_task()->set_value(value);
  applied(std::move(command));
  tick_all();
}

void nested_plans::stage_rerun(plan_draft& draft, const std::string& source_revision) {
  v1::Command create;
  *create.mutable_create_plan()->mutable_begin() = draft.begin;
  create.mutable_create_plan()->mutable_steps()->Assign(draft.steps.begin(), draft.steps.end());
  const v1::Outcome begun = begin(create);
  INFO(begun.status().message());
  REQUIRE(is_ok(begun.status()));
  REQUIRE(is_ok(append(create, begun.id(), 0, create.create_plan().steps_size()).status()));
  v1::Command reuse;
  reuse.mutable_reuse_steps()->set_plan_id(begun.id());
  reuse.mutable_reuse_steps()->set_source_revision(source_revision);
  while (applied(reuse).count() != 0) {
  }
  const v1::Outcome committed = commit(begun.id());
  REQUIRE(is_ok(committed.status()));
  adopt(committed);
  tick_all();
}

result<v1::RerunPlanResponse> nested_plans::rerun(const v1::RerunPlanRequest& request, const std::string& new_yaml) {
  const auto earlier = read_stored_plan(tables.inner, plan_id{plan});
  if (!earlier) return earlier.failure();
  result<plan_draft> draft = new_yaml.empty() ? draft_again(*earlier, request, {}) : plan_draft{};
  if (!draft) return draft.failure();
  if (!new_yaml.empty()) {
    v1::RerunPlanRequest with_document = request;
    v1::PlanDocument& next = *with_document.mutable_document();
    next = *read_document(new_yaml);
    if (auto carried = carry_arguments(*earlier, with_document, next, {}); !carried) return carried.failure();
    const v1::CreatePlan create = create_command(next).create_plan();
    *draft = {create.begin(), {create.steps().begin(), create.steps().end()}};
  }
  auto response = choose_reuse(tables.inner, *earlier, request, *draft, {});
  if (response && !request.dry_run()) stage_rerun(*draft, earlier->revision);
  return response;
}

step_paths nested_plans::take() {
  tick_all();
  lease();
  step_paths paths;
  for (const auto& made : out.assignments) {
    paths.push_back(path_of(made.message.task_id()));
    ids[paths.back()] = made.message.task_id();
  }
  std::sort(paths.begin(), paths.end());
  return paths;
}

void nested_plans::finish(const std::string& path) {
  ids[path] = id_of(path);  // lease() may have given the name to an item of a sub-plan
  if (failing.contains(path)) return fail(path);
  complete(path, views::read_spec(tables.inner, ids.at(path)).value().payload());
}

step_paths nested_plans::run() {
  step_paths all;
  for (step_paths taken = take(); !taken.empty(); taken = take()) {
    for (const std::string& path : taken) finish(path);
    all.insert(all.end(), taken.begin(), taken.end());
  }
  std::sort(all.begin(), all.end());
  return all;
}

void nested_plans::advance(std::int64_t ms) {
  now += ms;
  tick_all();
}

std::uint64_t nested_plans::id_of(const std::string& path) const {
  std::uint64_t within = plan;
  std::uint64_t id = 0;
  for (std::size_t begin = 0; begin < path.size();) {
    const std::size_t end = std::min(path.find('/', begin), path.size());
    const std::string part = path.substr(begin, end - begin);
    const std::size_t bracket = part.find('[');
    if (id != 0) within = task(id).sub_plan().plan_id();
    const auto index = tables.inner.get(table::plan_step_name, key{}.u64(within).bytes(part.substr(0, bracket)));
    INFO(path);
    REQUIRE(index);
    id = views::read_plan(tables.inner, within).value().first_step_task_id() + read_u32(*index, 0);
    if (bracket != std::string::npos) id = task(id).array_id() + std::stoul(part.substr(bracket + 1));
    begin = end + 1;
  }
  return id;
}

std::string nested_plans::path_of(std::uint64_t id) const {
  std::string path;
  while (id != 0) {
    const v1::TaskStatus step = task(id);
    std::string name = views::read_step(tables.inner, step.plan_id(), step.step_index()).value().name();
    if (is_item(step)) name += "[" + std::to_string(id - step.array_id()) + "]";
    path.insert(0, path.empty() ? name : name + "/");
    id = views::read_plan(tables.inner, step.plan_id()).value().parent_step_id();
  }
  return path;
}

v1::PlanState nested_plans::state_of(std::uint64_t id) const {
  return views::read_plan_status(tables.inner, id).value_or(v1::PlanStatus{}).state();
}

std::string nested_plans::result_of(std::uint64_t id) const {
  return views::read_record<v1::TaskResult>(tables.inner, table::task_result, key{}.u64(id))
      .value_or(v1::TaskResult{})
      .payload();
}

std::string nested_plans::explain(std::uint64_t id) const {
  const auto answer = explain_task(tables.inner, task_id{id}, now, [](worker_id) { return worker_liveness{}; });
  REQUIRE(answer);
  std::string text = answer->summary();
  for (const std::string& detail : answer->details()) text += " " + detail;
  return text;
}

v1::Outcome nested_plans::control_other(std::uint64_t id, v1::ControlPlan::Action action) {
  const std::uint64_t current = std::exchange(plan, id);
  v1::Outcome outcome = control(action);
  plan = current;
  tick_all();
  return outcome;
}

}  // namespace hive::core
