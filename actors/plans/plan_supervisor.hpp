#pragma once

#include <cstdint>
#include <functional>
#include <map>
#include <optional>

#include <caf/stateful_actor.hpp>
#include <caf/typed_event_based_actor.hpp>

#include "actors/context/local_messages.hpp"
#include "actors/context/service_context.hpp"
#include "actors/front/askers.hpp"
#include "actors/front/read_pool.hpp"
#include "actors/plans/background_jobs.hpp"
#include "actors/plans/plan_intake.hpp"
#include "actors/plans/plan_upload_table.hpp"

namespace hive {

/// Takes in plans (each by a plan_intake actor of its own), answers what is asked about them from a snapshot, and
/// passes on pause, resume, cancel and retry.
struct plan_supervisor_state {
  static inline const char* const name = "plan_supervisor";
  using pointer = plan_supervisor_service::stateful_pointer<plan_supervisor_state>;

  HIVE_PLAN_SUPERVISOR_HANDLERS(caf::result)
  /// Hands a whole plan to an intake actor. One of the callbacks is called in this actor, possibly at once.
  void start_intake(v1::CreatePlanRequest&& request, const askers& who, plan_origin origin,
                    std::function<void(v1::CreatePlanResponse&&)> on_created,
                    const std::function<void(caf::error)>& on_refused);
  /// Answers whoever still waits for a plan to be taken in: the node ends now.
  void on_exit(const caf::exit_msg& message);
  /// Drops uploads whose client went silent.
  void on_tick();

  pointer self = nullptr;
  service_context_ptr context;
  ledger_actor writer;
  std::optional<plan_upload_table> uploads;
  /// Plans that are being taken in now: how to refuse each.
  std::map<std::uint64_t, std::function<void(caf::error)>> intakes;
  std::uint64_t next_intake = 1;
  background_jobs jobs;
  read_pool reads;
  read_pool searches{"searches", searches_waiting_max};
};

plan_supervisor_service::behavior_type plan_supervisor(
    plan_supervisor_service::stateful_pointer<plan_supervisor_state> self, service_context_ptr context,
    ledger_actor writer);

}  // namespace hive
