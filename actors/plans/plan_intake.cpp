#include "actors/plans/plan_intake.hpp"

#include <algorithm>
#include <set>
#include <string_view>

#include <caf/send.hpp>

#include "actors/context/new_trace.hpp"
#include "actors/front/front_actor.hpp"
#include "actors/front/ledger_facade.hpp"
#include "actors/plans/link_check.hpp"
#include "actors/plans/warning_codes.hpp"
#include "base/argument_limits.hpp"
#include "base/plan_flags.hpp"
#include "core/definitions/step_defaults.hpp"
#include "core/plan_validation/code_warnings.hpp"
#include "core/plan_validation/expression_names.hpp"
#include "core/plan_validation/packed_validation.hpp"
#include "core/plan_validation/plan_validator.hpp"
#include "core/queries/request_warnings.hpp"
#include "core/records/record_reader.hpp"
#include "core/tables/content_hash.hpp"
#include "core/validation/scoped_steps.hpp"
#include "core/validation/spec_rules.hpp"

namespace hive {
namespace {

using intake_pointer = plan_intake_actor::stateful_pointer<plan_intake_state>;

// A plan of so many steps is one command: about 10 ms of the ledger's time.
constexpr std::size_t whole_steps_max = 1'000;
constexpr std::size_t chunk_steps_max = 1'000;
constexpr std::size_t chunk_bytes_max = 1 << 20;

void finish(intake_pointer self, caf::error failure) {
  self->state.promise.deliver(std::move(failure));
  self->quit();
}

bool is_visible(intake_pointer self, std::uint64_t plan) {
  const auto status = core::views::read_plan_status(*self->state.context->store->read(), plan);
  return status && core::views::is_visible_plan(*status);
}

// A purge erases a large plan in several steps, and frees its keys in the last one. Until then, a create with one of
// those keys is a replay of a plan that nobody can see. Another try helps, unless the call's outcome is remembered.
error holder_is_purged(const v1::Outcome& replay) {
  const std::string holder = "plan " + to_string(plan_id{replay.id()}) + " had the same key";
  if (replay.is_remembered())
    return {errc::not_found, holder + ", and has been purged since: submit this one again", ""};
  return {errc::unavailable, holder + ", and is still being purged: try again", ""};
}

void finish(intake_pointer self, const v1::Outcome& outcome) {
  if (outcome.is_replay() && !is_visible(self, outcome.id()))
    return finish(self, make_error(holder_is_purged(outcome)));
  v1::CreatePlanResponse response;
  response.set_plan_id(outcome.id());
  response.set_first_step_task_id(outcome.first_step_task_id());
  response.set_step_count(static_cast<std::uint32_t>(outcome.count()));
  response.set_is_replay(outcome.is_replay());
  *response.mutable_warnings() = self->state.commands.warnings;
  add_warning_codes(response, self->state.document_warnings, v1::WarningCode::KIND_DOCUMENT);
  add_warning_codes(response, response.warnings_size(), v1::WarningCode::KIND_RESOURCES);
  self->state.promise.deliver(std::move(response));
  self->quit();
}

/// Otherwise a step would fail only after it has done its work.
result<void> check_store_for_outputs(const service_context& node, const plan_commands& plan) {
  if (node.pieces) return {};
  const auto has_outputs = [](const v1::PlannedStep& one) {
    return !one.step().is_left_out() && !one.task().outputs().empty();
  };
  const auto has_inner_outputs = [&](const v1::PreparedPlan& one) {
    return std::ranges::any_of(one.steps(), has_outputs);
  };
  if (std::ranges::none_of(plan.steps, has_outputs) &&
      std::ranges::none_of(plan.begin.documents().plans(), has_inner_outputs))
    return {};
  return error{
      errc::failed_precondition,
      "the plan's outputs need a file store: set files.store on every member to a shared folder or an S3 bucket",
      "files.store"};
}

result<void> check_argument_links(const service_context& node, const v1::Caller& caller, const plan_commands& plan) {
  if (plan.begin.document().arguments().find("$file") == std::string::npos) return {};
  return check_links(*node.store->read(), caller, plan.begin, plan.steps);
}

void warn_of_requests(const service_context& node, plan_commands& plan) {
  const auto has_request = [](const v1::PlannedStep& one) {
    return asks_for_resources(one.task()) || !one.task().limits().empty();
  };
  if (plan.begin.documents().plans().empty() && plan.begin.document().limits().empty() &&
      std::ranges::none_of(plan.steps, has_request))
    return;
  core::add_request_warnings(*node.store->read(), plan.begin, plan.steps, node.limits, plan.warnings);
}

// One command at a time is under way for a plan, so its commands need no share of the admission limits beyond the one
// that plan_supervisor holds for the whole plan: it bounds the intakes, and a part is at most chunk_bytes_max.
auto send_command(intake_pointer self, v1::Command&& command) {
  auto change = std::make_shared<ledger_request>();
  command.set_by(self->state.by);
  if (self->state.caller.has_scope()) *command.mutable_caller() = self->state.caller;
  // Only the command that makes the plan visible belongs to the call: a staged plan changes nothing.
  if (command.has_create_plan() || command.has_commit_plan()) change->call = self->state.call;
  change->has_idempotency_key = command.has_commit_plan() && !self->state.commands.begin.idempotency_key().empty();
  change->commands.push_back(std::move(command));
  return self->request(self->state.writer, caf::infinite, std::move(change));
}

// Sends one command; `next` gets its outcome if it was applied.
template <class Next>
void submit(intake_pointer self, v1::Command&& command, Next next) {
  when_answered(
      self, send_command(self, std::move(command)),
      [self, next](ledger_reply_ptr& reply) {
        auto& outcome = reply->outcomes.front();
        if (is_ok(outcome.status())) {
          next(outcome);
        } else {
          finish(self, make_error(to_error(outcome.status())));
        }
      },
      [self](caf::error& failure) { finish(self, std::move(failure)); });
}

// Best effort: what stays staged is dropped by its timer.
void drop_staged(intake_pointer self) {
  v1::Command drop;
  drop.mutable_drop_plan()->set_plan_id(self->state.plan);
  auto change = std::make_shared<ledger_request>();
  change->commands.push_back(std::move(drop));
  caf::anon_send(self->state.writer, std::move(change));
}

/// One command for what is staged; if it is refused, what is staged goes.
template <class Next>
void submit_staged(intake_pointer self, v1::Command&& command, Next next) {
  when_answered(
      self, send_command(self, std::move(command)),
      [self, next](ledger_reply_ptr& reply) {
        const auto& outcome = reply->outcomes.front();
        if (is_ok(outcome.status())) return next(outcome);
        drop_staged(self);
        finish(self, make_error(to_error(outcome.status())));
      },
      [self](caf::error& failure) {
        drop_staged(self);
        finish(self, std::move(failure));
      });
}

void append_next(intake_pointer self) {
  auto& state = self->state;
  v1::Command command;
  if (state.context->is_stopping) {
    drop_staged(self);
    finish(self, make_error(node_is_stopping()));
    return;
  }
  if (state.next_step == state.commands.steps.size() && state.origin.rerun && !state.has_reused) {
    command.mutable_reuse_steps()->set_plan_id(state.plan);
    command.mutable_reuse_steps()->set_source_revision(state.origin.rerun_revision);
    submit_staged(self, std::move(command), [self](const v1::Outcome& outcome) {
      self->state.has_reused = outcome.count() == 0;
      append_next(self);
    });
    return;
  }
  if (state.next_step == state.commands.steps.size()) {
    command.mutable_commit_plan()->set_plan_id(state.plan);
    command.mutable_commit_plan()->set_replaces_earlier_plan(state.origin.replaces_earlier_plan);
    submit_staged(self, std::move(command), [self](const v1::Outcome& outcome) {
      if (outcome.is_remembered()) drop_staged(self);
      finish(self, outcome);
    });
    return;
  }
  auto& append = *command.mutable_append_steps();
  append.set_plan_id(state.plan);
  append.set_first_index(static_cast<std::uint32_t>(state.next_step));
  std::size_t bytes = 0;
  while (state.next_step < state.commands.steps.size() && bytes < chunk_bytes_max &&
         static_cast<std::size_t>(append.steps_size()) < chunk_steps_max) {
    auto& step = state.commands.steps[state.next_step++];
    bytes += step.ByteSizeLong();
    *append.add_steps() = std::move(step);
  }
  submit_staged(self, std::move(command), [self](const v1::Outcome&) { append_next(self); });
}

void begin_staged(intake_pointer self) {
  v1::Command command;
  *command.mutable_begin_plan() = self->state.commands.begin;
  submit(self, std::move(command), [self](const v1::Outcome& outcome) {
    if (outcome.is_replay()) return finish(self, outcome);
    self->state.plan = outcome.id();
    append_next(self);
  });
}

void set_origin(const plan_origin& origin, v1::BeginPlan& begin) {
  if (origin.definition.empty()) return;
  begin.set_definition(origin.definition);
  begin.set_definition_version(origin.version);
  if (!begin.idempotency_key().empty()) begin.set_content_hash(origin.content_hash);
}

void create_whole(intake_pointer self) {
  auto& state = self->state;
  v1::Command command;
  auto& create = *command.mutable_create_plan();
  *create.mutable_begin() = std::move(state.commands.begin);
  for (auto& step : state.commands.steps) *create.add_steps() = std::move(step);
  submit(self, std::move(command), [self](const v1::Outcome& outcome) { finish(self, outcome); });
}

/// The labels of a plan's document win over context labels, although those of its parent task win over both.
void leave_out_labels(google::protobuf::RepeatedPtrField<v1::Label>& labels, const v1::PlanDocument& document) {
  std::set<std::string_view> keys;
  for (const v1::Label& label : document.labels()) keys.insert(label.key());
  const auto is_in_document = [&keys](const v1::Label& label) { return keys.contains(label.key()); };
  labels.erase(std::remove_if(labels.begin(), labels.end(), is_in_document), labels.end());
}

/// Sets what the request says beside its document.
result<void> begin_commands(v1::CreatePlanRequest& request, const core::core_limits& limits, v1::BeginPlan& begin) {
  begin.set_parent_task_id(request.parent_task_id());
  begin.set_idempotency_key(request.idempotency_key());
  if (request.parent_task_id() == 0) {
    auto& parent = *begin.mutable_parent_spec();
    parent = std::move(*request.mutable_parent_spec());
    core::apply_unique_defaults(parent);
    const auto& name = request.document().name();
    if (parent.title().empty()) parent.set_title(name.empty() ? "plan" : "plan " + name);
    if (parent.type().empty()) parent.set_type("plan");
    if (auto checked = core::normalize_spec(parent, limits, "parent_spec."); !checked) return checked.failure();
    leave_out_labels(*parent.mutable_context_labels(), request.document());
    if (auto checked = core::take_context_labels(parent, limits, "parent_spec."); !checked) return checked.failure();
  }
  return {};
}

void give_queue_defaults(const core::table_reader& tables, v1::PlanStepSpec& step) {
  const v1::RetryPolicy retry = step.task().retry();
  if (core::takes_queue_defaults(step)) core::take_queue_defaults(tables, retry, *step.mutable_task());
}

template <class Change>
packed_plan with_changed_steps(const packed_plan& steps, const Change& change) {
  packed_plan changed;
  v1::PlanStepSpec step;
  for (std::size_t i = 0; i < steps.size(); ++i) {
    steps.read_step(i, step);
    change(step);
    changed.add(step);
  }
  return changed;
}

void complete_commands(const v1::PlanDocument& head, core::validated_plan validated, plan_commands& prepared) {
  auto& begin = prepared.begin;
  auto& document = *begin.mutable_document();
  document.set_name(head.name());
  document.set_failure_policy(head.failure_policy());
  document.set_deadline_ms(head.deadline_ms());
  document.set_arguments(std::move(validated.arguments));
  *document.mutable_number_spellings() = std::move(validated.number_spellings);
  document.set_result(head.result());
  document.set_max_parallel(head.max_parallel());
  document.set_finally_timeout_ms(head.finally_timeout_ms());
  document.set_description(head.description());
  set_plan_flags(document);
  *document.mutable_no_cache() = head.no_cache();
  *document.mutable_labels() = head.labels();
  *document.mutable_limits() = head.limits();
  *document.mutable_outputs() = head.outputs();
  if (validated.documents.has_head() || !validated.documents.plans().empty())
    *begin.mutable_documents() = std::move(validated.documents);
  begin.set_step_count(static_cast<std::uint32_t>(validated.steps.size()));
  begin.set_edge_count(validated.edge_count);
  prepared.steps = std::move(validated.steps);
  const std::string& trace = begin.parent_spec().trace_parent();
  for (std::size_t i = 0; !trace.empty() && i < prepared.steps.size(); ++i) {
    prepared.steps[i].mutable_task()->set_trace_parent(trace);
    prepared.steps[i].mutable_task()->set_trace_state(begin.parent_spec().trace_state());
  }
}

result<plan_commands> prepare_intake(plan_origin& origin, v1::CreatePlanRequest&& request, const service_context& node,
                                     const core::table_reader* queue_defaults) {
  if (origin.rerun) return std::move(*origin.rerun);
  if (!origin.uploaded_steps)
    return prepare_plan(std::move(request), node.limits, queue_defaults, node.fallback_attempts);
  return prepare_uploaded_plan(std::move(request), std::move(*origin.uploaded_steps), node.limits, queue_defaults,
                               node.fallback_attempts);
}

}  // namespace

result<plan_commands> prepare_plan(v1::CreatePlanRequest&& request, const core::core_limits& limits,
                                   const core::table_reader* queue_defaults, std::uint32_t fallback_attempts) {
  core::apply_request_defaults(*request.mutable_document(), fallback_attempts);
  plan_commands prepared;
  if (!request.idempotency_key().empty()) prepared.begin.set_content_hash(core::content_hash_of(request));
  if (auto begun = begin_commands(request, limits, prepared.begin); !begun) return begun.failure();
  v1::PlanDocument& asked = *request.mutable_document();
  for (int i = 0; queue_defaults != nullptr && i < asked.steps_size(); ++i)
    give_queue_defaults(*queue_defaults, *asked.mutable_steps(i));
  for (std::string& line : core::find_code_warnings(asked)) prepared.warnings.Add(std::move(line));
  auto validated = core::validate_plan(std::move(*request.mutable_document()), limits);
  if (!validated) return validated.failure();
  complete_commands(request.document(), *std::move(validated), prepared);
  return prepared;
}

result<plan_commands> prepare_uploaded_plan(v1::CreatePlanRequest&& request, packed_plan steps,
                                            const core::core_limits& limits, const core::table_reader* queue_defaults,
                                            std::uint32_t fallback_attempts) {
  v1::PlanDocument& head = *request.mutable_document();
  steps = with_changed_steps(
      steps, [&](v1::PlanStepSpec& one) { core::apply_request_defaults(one, head, fallback_attempts); });
  core::apply_request_defaults(head, fallback_attempts);
  v1::PlanStepSpec step;
  const core::step_source step_at = [&](std::size_t index) -> const v1::PlanStepSpec& {
    steps.read_step(index, step);
    return step;
  };
  plan_commands prepared;
  if (!request.idempotency_key().empty())
    prepared.begin.set_content_hash(core::content_hash_of(request, steps.size(), step_at));
  if (auto begun = begin_commands(request, limits, prepared.begin); !begun) return begun.failure();
  if (queue_defaults != nullptr)
    steps = with_changed_steps(steps, [&](v1::PlanStepSpec& one) { give_queue_defaults(*queue_defaults, one); });
  for (std::string& line : core::find_code_warnings(head, steps.size(), step_at))
    prepared.warnings.Add(std::move(line));
  auto validated = core::validate_packed_plan(head, std::move(steps), limits);
  if (!validated) return validated.failure();
  complete_commands(head, *std::move(validated), prepared);
  return prepared;
}

result<void> check_dry_run_scope(const v1::TaskScope* scope, const v1::BeginPlan& begin,
                                 const std::vector<v1::PlannedStep>& steps) {
  if (scope == nullptr) return {};
  auto denied = core::check_head_scope(*scope, begin.parent_spec(), begin.documents());
  for (std::size_t i = 0; !denied && i < steps.size(); ++i) denied = core::check_step_scope(*scope, steps[i]);
  return denied ? result<void>{*denied} : result<void>{};
}

plan_intake_actor::behavior_type plan_intake(intake_pointer self, service_context_ptr context, ledger_actor writer,
                                             plan_origin origin) {
  self->state.context = std::move(context);
  self->state.writer = std::move(writer);
  self->state.origin = std::move(origin);
  return {
      guarded(self,
              [self](boxed_plan_request& request) -> caf::result<v1::CreatePlanResponse> {
                if (request->on_behalf_of_size() > 0) self->state.by = request->on_behalf_of(0);
                self->state.caller = request->caller();
                if (!request->call_identity().id().empty()) self->state.call = request->call_identity();
                const service_context& node = *self->state.context;
                const auto snapshot = node.has_queue_defaults ? node.store->read() : nullptr;
                if (request->parent_task_id() == 0) begin_trace(node, *request->mutable_parent_spec());
                const auto& rerun = self->state.origin.rerun;
                auto prepared = prepare_intake(self->state.origin, std::move(*request), node, snapshot.get());
                if (!prepared) {
                  self->quit();
                  return make_error(prepared.failure());
                }
                self->state.commands = std::move(*prepared);
                set_origin(self->state.origin, self->state.commands.begin);
                self->state.document_warnings = self->state.commands.warnings.size();
                auto checked = check_store_for_outputs(node, self->state.commands);
                if (checked && !rerun) checked = check_argument_links(node, self->state.caller, self->state.commands);
                if (!checked) {
                  self->quit();
                  return make_error(checked.failure());
                }
                if (!rerun) warn_of_requests(node, self->state.commands);
                self->state.promise = self->make_response_promise<v1::CreatePlanResponse>();
                if (self->state.context->is_stopping) {  // checking a large plan takes a while
                  finish(self, make_error(node_is_stopping()));
                  return self->state.promise;
                }
                const bool is_small = !rerun && self->state.commands.steps.size() <= whole_steps_max;
                is_small ? create_whole(self) : begin_staged(self);
                return self->state.promise;
              }),
  };
}

}  // namespace hive
