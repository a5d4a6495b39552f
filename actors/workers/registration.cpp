#include "actors/workers/registration.hpp"

#include <algorithm>
#include <cstdint>
#include <string>
#include <utility>

#include "base/call_id.hpp"
#include "core/queries/queries.hpp"
#include "core/records/run_kinds.hpp"
#include "core/validation/spec_rules.hpp"
#include "core/validation/text_rules.hpp"
#include "core/workers/attempts_max.hpp"

namespace hive {
namespace {

/// How far a sender's estimate of the log's time may lag. A worker waits longer before it gives a registration up.
constexpr std::int64_t sent_time_error_ms_max = 2'000;

/// Such a name is legal, but its writer has probably meant a list or a pattern. Only the first is reported.
void warn_of_listed_names(const google::protobuf::RepeatedPtrField<std::string>& names, const char* kind,
                          v1::RegisterWorkerResponse& response) {
  const auto odd = std::ranges::find_if(
      names, [](const std::string& name) { return name.find_first_of(",*") != std::string::npos; });
  if (odd == names.end()) return;
  response.add_warnings(std::string{"the "} + kind + " " + core::in_quotes(*odd) +
                        " is one exact name, not a list or a pattern; give each name separately");
}

/// Levels 21 and 22 are those of the workers of 1.2.0 and 1.3.0. The C++ hive::worker of 1.4.0 declares 21 too, even if
/// it runs only tasks, but it never lists workflows.
bool is_outdated(const v1::WorkerSpec& spec) {
  return spec.journal_level() == core::guarded_journal_level ||
         (spec.journal_level() == core::workflow_journal_level && !spec.workflows().empty());
}

}  // namespace

result<void> prepare_registration(const service_context& context, v1::RegisterWorkerRequest& request) {
  v1::WorkerSpec& spec = *request.mutable_spec();
  if (is_outdated(spec)) {
    // If the error's field were journal_level, a worker of 1.2.0 would register again without its workflows.
    return error{errc::invalid_argument, "upgrade this worker: it needs release 1.4.0 or later, or journal_level 23",
                 "spec"};
  }
  if (auto normal = core::normalize_worker(spec, context.limits); !normal) return normal;
  if (static_cast<std::uint32_t>(request.running_size()) > core::held_attempts_max(spec, context.limits)) {
    return error{errc::invalid_argument, "lists more tasks than the maximum number of slots", "running"};
  }
  const std::int64_t sent_unix_ms = request.is_executor() ? request.call_identity().sent_unix_ms() : 0;
  if (request.continues_session() == 0 && sent_unix_ms == 0) return {};
  // A node that lags behind may know only an earlier session.
  const auto known = core::get_worker_by_name(*context.store->read(), spec.name());
  if (!known) return {};
  // A late copy would displace the session that the worker has opened since, and requeue its tasks.
  if (sent_unix_ms != 0 && known->registered_unix_ms() - sent_time_error_ms_max > sent_unix_ms)
    return error{errc::unavailable, "the worker has registered again since this request was sent", call_id_header};
  if (request.continues_session() == 0 || known->session() <= request.continues_session()) return {};
  return error{errc::failed_precondition,
               "the worker has opened session " + std::to_string(known->session()) + " since", "continues_session"};
}

std::chrono::milliseconds grace_of(const service_context& context, const v1::WorkerSpec& spec) {
  const auto& settings = context.config.workers;
  return std::chrono::milliseconds{
      spec.grace_ms() == 0 ? settings.grace_ms : std::max(spec.grace_ms(), 2 * settings.heartbeat_interval_ms)};
}

v1::RegisterWorkerResponse describe_registration(const service_context& context, v1::Outcome&& outcome) {
  v1::RegisterWorkerResponse response;
  *response.mutable_worker() = std::move(*outcome.mutable_worker());
  response.mutable_worker()->set_last_heartbeat_unix_ms(context.now_unix_ms());
  response.mutable_worker()->set_slots_used(static_cast<std::uint32_t>(outcome.kept_size()));
  response.mutable_kept()->Swap(outcome.mutable_kept());
  response.set_heartbeat_interval_ms(context.config.workers.heartbeat_interval_ms);
  response.set_grace_ms(grace_of(context, response.worker().spec()).count());
  const v1::WorkerSpec& spec = response.worker().spec();
  warn_of_listed_names(spec.queues(), "queue", response);
  warn_of_listed_names(spec.task_types(), "task type", response);
  warn_of_listed_names(spec.capabilities(), "capability", response);
  return response;
}

}  // namespace hive
