#pragma once

#include <memory>
#include <optional>
#include <string>
#include <vector>

#include <caf/stateful_actor.hpp>
#include <caf/typed_event_based_actor.hpp>
#include <caf/typed_response_promise.hpp>
#include <cstdint>

#include "actors/context/local_messages.hpp"
#include "actors/context/service_context.hpp"
#include "base/packed_plan.hpp"
#include "core/queries/request_defaults.hpp"

namespace hive {

/// A plan on its way in, with who really asked for it as on_behalf_of: boxed, since it never leaves the process and may
/// be hundreds of megabytes.
using boxed_plan_request = std::shared_ptr<v1::CreatePlanRequest>;

}  // namespace hive

CAF_ALLOW_UNSAFE_MESSAGE_TYPE(hive::boxed_plan_request)

namespace hive {

/// Takes in one plan and is gone with its answer.
using plan_intake_actor = caf::typed_actor<caf::replies_to<boxed_plan_request>::with<v1::CreatePlanResponse>>;

/// What a plan becomes in the log.
struct plan_commands {
  v1::BeginPlan begin;
  std::vector<v1::PlannedStep> steps;
  google::protobuf::RepeatedPtrField<std::string> warnings;  // for the client
};

/// Checks the request and turns it into commands. The parent's spec gets title "plan NAME" and type "plan" where it
/// has none. `queue_defaults`: where settings of queues stand; nullptr: none has any for its tasks. Applies the
/// request defaults.
result<plan_commands> prepare_plan(v1::CreatePlanRequest&& request, const core::core_limits& limits,
                                   const core::table_reader* queue_defaults,
                                   std::uint32_t fallback_attempts = core::fallback_attempts_default);
/// The same for a request whose steps were uploaded in parts.
result<plan_commands> prepare_uploaded_plan(v1::CreatePlanRequest&& request, packed_plan steps,
                                            const core::core_limits& limits, const core::table_reader* queue_defaults,
                                            std::uint32_t fallback_attempts = core::fallback_attempts_default);

/// Refuses in a dry run what the rules would refuse for the plan's scope, which may be null.
result<void> check_dry_run_scope(const v1::TaskScope* scope, const v1::BeginPlan& begin,
                                 const std::vector<v1::PlannedStep>& steps);

/// The definition that a plan is started from, the plan that it runs again, or its upload; empty for other plans.
struct plan_origin {
  std::string definition;
  std::uint32_t version = 0;
  std::uint64_t content_hash = 0;                    // of the request to run it, which the idempotency key stands for
  std::shared_ptr<plan_commands> rerun = {};         // takes the place of the request
  std::string rerun_revision = {};                   // of the plan that it runs again
  bool replaces_earlier_plan = false;                // as in CommitPlan
  std::shared_ptr<packed_plan> uploaded_steps = {};  // take the place of the request's steps
};

struct plan_intake_state {
  static inline const char* const name = "plan_intake";
  service_context_ptr context;
  ledger_actor writer;
  std::string by;     // who asked for it
  v1::Caller caller;  // if it has a scope
  std::optional<v1::CallIdentity> call;
  plan_origin origin;
  plan_commands commands;
  int document_warnings = 0;  // how many of commands.warnings precede those about resources
  std::uint64_t plan = 0;
  std::size_t next_step = 0;
  bool has_reused = false;  // a rerun has copied its results
  caf::typed_response_promise<v1::CreatePlanResponse> promise;
};

/// Validates a plan on its own thread and writes it: in one command if it is small, else staged in parts and then
/// committed, so that no command holds up the ledger for long. A part that is refused drops what is staged.
plan_intake_actor::behavior_type plan_intake(plan_intake_actor::stateful_pointer<plan_intake_state> self,
                                             service_context_ptr context, ledger_actor writer, plan_origin origin);

}  // namespace hive
