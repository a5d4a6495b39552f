#include "tests/mixed_plans/simulation/node_front.hpp"

#include <stdexcept>
#include <utility>

#include "actors/plans/definition_preparation.hpp"
#include "actors/plans/plan_rerun.hpp"
#include "actors/workers/child_calls.hpp"
#include "core/tables/forwarding_reader.hpp"
#include "core/validation/spec_rules.hpp"

namespace hive::test::mixed {
namespace {

class table_view final : public core::forwarding_reader<table_view, persistence::read_snapshot> {
 public:
  explicit table_view(const core::table_reader& tables) : tables_(tables) {}

  [[nodiscard]] const core::table_reader& source() const { return tables_; }

 private:
  const core::table_reader& tables_;
};

class read_only_store final : public persistence::store {
 public:
  explicit read_only_store(const core::table_reader& tables) : tables_(tables) {}

  std::unique_ptr<persistence::read_snapshot> read() override { return std::make_unique<table_view>(tables_); }
  std::unique_ptr<persistence::write_transaction> write() override { throw std::logic_error{"the store is read-only"}; }
  [[nodiscard]] persistence::storage_figures figures() const override { return {}; }
  [[nodiscard]] persistence::shortage lacks() const override { return persistence::shortage::none; }

 private:
  const core::table_reader& tables_;
};

template <class Value>
Value accepted(result<Value> prepared) {
  if (prepared) return *std::move(prepared);
  throw check_failure{
      concat({"a valid plan was refused: ", prepared.failure().field, ": ", prepared.failure().message})};
}

}  // namespace

node_front::node_front(dice& random, simulated_node& node)
    : random_(random),
      node_(node),
      store_(std::make_unique<read_only_store>(node.tables())),
      context_(std::make_unique<service_context>()) {
  context_->store = store_.get();
  context_->limits = node.rules().limits();
  context_->now_unix_ms = context_->steady_ms = [&node] { return node.now(); };
}

node_front::~node_front() = default;

const service_context& node_front::context() {
  context_->rules_level = node_.rules().rules_level();
  context_->has_queue_defaults = node_.rules().has_queue_defaults();
  return *context_;
}

bool node_front::create_in_parts(const plan_commands& plan, const std::string& rerun_revision) {
  v1::Command command;
  *command.mutable_begin_plan() = plan.begin;
  const std::uint64_t id = node_.require(command, {}).id();
  command.mutable_append_steps()->set_plan_id(id);
  command.mutable_append_steps()->mutable_steps()->Assign(plan.steps.begin(), plan.steps.end());
  node_.require(command, {});
  command.mutable_reuse_steps()->set_plan_id(id);
  command.mutable_reuse_steps()->set_source_revision(rerun_revision);
  for (bool has_more = !rerun_revision.empty(); has_more;) {
    const v1::Outcome copied = node_.apply(command, "copy results into " + id_text(id));
    if (!is_ok(copied.status())) return false;  // the staged plan expires
    has_more = copied.count() != 0;
    if (has_more) node_.tick(1);
  }
  command.mutable_commit_plan()->set_plan_id(id);
  node_.require(command, "commit the plan " + id_text(id));
  return true;
}

void node_front::create(v1::CreatePlanRequest request, const std::string& definition, std::uint32_t version) {
  plan_commands plan = accepted(prepare_plan(std::move(request), context().limits, &node_.tables()));
  plan.begin.set_definition(definition);
  plan.begin.set_definition_version(version);
  if (random_.is_one_in(5)) {
    create_in_parts(plan, {});
    return;
  }
  v1::Command command;
  *command.mutable_create_plan()->mutable_begin() = std::move(plan.begin);
  command.mutable_create_plan()->mutable_steps()->Assign(plan.steps.begin(), plan.steps.end());
  node_.note("the plan is " + id_text(node_.require(std::move(command), {}).id()));
}

void node_front::submit(const v1::SubmitPlanFileRequest& request) {
  node_.note(concat({"submit a plan with the arguments ", request.arguments(),
                     request.no_cache().empty() ? "" : ", --no-cache", request.targets().empty() ? "" : ", --target s0",
                     ":\n", request.file().text()}));
  create(accepted(prepare_plan_file(context(), request)).plan, {}, 0);
}

void node_front::define(const std::string& name, const std::string& text) {
  node_.note("define " + name + ":\n" + text);
  v1::DefinePlanRequest request;
  request.set_name(name);
  request.mutable_file()->set_text(text);
  v1::Command command;
  *command.mutable_define_plan() = accepted(prepare_definition(context(), request)).command;
  node_.require(std::move(command), {});
}

void node_front::run_definition(const v1::RunDefinitionRequest& request) {
  node_.note("run " + request.name() + " with the arguments " + request.arguments());
  auto prepared = accepted(prepare_run(context(), request));
  create(std::move(prepared.plan), prepared.origin.definition, prepared.origin.version);
}

bool node_front::rerun(const v1::RerunPlanRequest& request) {
  v1::RerunPlanRequest shown = request;
  shown.clear_plan_id();
  shown.clear_document();
  node_.note("rerun " + id_text(request.plan_id()) + " with " + shown.ShortDebugString());
  const auto prepared = prepare_rerun(context(), request);
  if (prepared) return create_in_parts(*prepared->origin.rerun, prepared->origin.rerun_revision);
  node_.note("the rerun is refused: " + prepared.failure().message);
  return false;
}

std::uint64_t node_front::create_task(v1::TaskSpec spec, const std::string& action) {
  if (const auto normal = core::normalize_spec(spec, context().limits, "spec."); !normal) {
    node_.note(action + " -> refused: " + normal.failure().message);
    return 0;
  }
  v1::Command command;
  *command.mutable_create_task()->mutable_spec() = std::move(spec);
  const std::uint64_t id = node_.apply(std::move(command), action).id();
  if (id != 0) node_.note("the task is " + id_text(id));
  return id;
}

void node_front::prepare_call(v1::Command& command) { prepare_child(context(), command); }

v1::PlanDocument node_front::read(const std::string& text) {
  v1::SubmitPlanFileRequest request;
  request.mutable_file()->set_text(text);
  return accepted(prepare_plan_file(context(), request)).plan.document();
}

}  // namespace hive::test::mixed
