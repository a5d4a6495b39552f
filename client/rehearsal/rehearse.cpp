// Finds the unfinished runs of an app's workflows, and reads what a worker would be given for each.
#include <algorithm>
#include <limits>
#include <utility>

#include "client/app/app_state.hpp"
#include "client/calls/single_call.hpp"
#include "client/client.hpp"
#include "client/durable/replayer.hpp"
#include "client/markers/marker_resolver.hpp"
#include "client/rehearsal/dry_run.hpp"
#include "client/serving/app_worker.hpp"
#include "client/session/app_attempt.hpp"

namespace hive {
namespace {

constexpr std::uint32_t runs_per_page = 1'000;
/// How often a run is read if it keeps restarting meanwhile.
constexpr int reads_max = 3;

void add_runs(client& node, const std::string& type, const rehearsal_options& options, std::vector<v1::Task>& runs) {
  v1::ListTasksRequest request;
  request.set_type(type);
  request.set_has_journal(true);
  request.set_version(options.version.value_or(""));
  request.set_limit(runs_per_page);
  for (const v1::TaskState state : {v1::TASK_STATE_SCHEDULED, v1::TASK_STATE_BLOCKED, v1::TASK_STATE_QUEUED,
                                    v1::TASK_STATE_LEASED, v1::TASK_STATE_RUNNING})
    request.add_states(state);
  do {
    const v1::ListTasksResponse page = node.list_tasks(request).value();
    for (const v1::Task& listed : page.tasks()) {
      const std::string& pin = listed.status().run().version();
      if (options.version.value_or(pin) != pin) continue;
      v1::Task& kept = runs.emplace_back();  // only what names it, because there may be millions
      kept.set_id(listed.id());
      kept.mutable_spec()->set_type(type);
      kept.mutable_status()->mutable_run()->set_version(pin);
    }
    request.set_page_token(page.next_page_token());
  } while (!request.page_token().empty());
}

v1::JournalPage read_journal(client& node, std::uint64_t id) {
  v1::GetJournalRequest request;
  request.set_task_id(id);
  v1::JournalPage whole = node.journal(request).value().journal();
  while (!whole.next_page_token().empty()) {
    request.set_page_token(whole.next_page_token());
    const v1::JournalPage page = node.journal(request).value().journal();
    whole.mutable_entries()->MergeFrom(page.entries());
    whole.set_last_number(page.last_number());
    whole.set_next_page_token(page.next_page_token());
  }
  return whole;
}

/// Gives a step of a plan, or an item of an array, the payload that its handler would get.
void resolve_payload(channel& calls, const v1::Task& stored, v1::TaskAssignment& run) {
  list_markers(stored.spec().payload(), run);
  if (run.marker_offsets().empty()) return;
  run.set_item(stored.item());
  run.set_item_count(stored.array_task_id() == 0 ? 0 : 1);  // only whether it is an item matters
  if (stored.status().plan_id() != 0) run.set_inputs_omitted(std::numeric_limits<std::uint32_t>::max());
  marker_resolver resolver{run};
  for (auto next = resolver.start().value(); next;) next = resolver.take_page(ask(calls, *next).get().value()).value();
}

/// Nothing if the run has ended, or has nothing to replay. Throws call_error.
std::optional<v1::TaskAssignment> read_run(const std::shared_ptr<channel>& calls, std::uint64_t id) {
  client node{calls};
  for (int reads = 0; reads < reads_max; ++reads) {
    v1::TaskAssignment run;
    *run.mutable_journal() = read_journal(node, id);
    const v1::Task stored = node.get_task(task_id{id}, {.with_result = false}).value();
    if (is_final(stored.status().state()) || !durable::has_history(run.journal())) return std::nullopt;
    if (stored.status().journal().generation() != run.journal().generation()) continue;  // the payload is newer
    run.set_task_id(id);
    *run.mutable_spec() = stored.spec();
    run.set_step_key_prefix(run.journal().step_key_prefix());
    run.set_is_structured(run.journal().is_structured());
    resolve_payload(*calls, stored, run);
    return run;
  }
  throw_call_error({errc::failed_precondition, "the run restarts faster than its journal can be read", {}});
}

/// Nothing if there is no run to check any more. Throws call_error for a failure that all other runs would have too.
std::optional<detail::findings> check_run(const std::shared_ptr<channel>& calls, std::uint64_t id,
                                          const std::shared_ptr<const detail::handler_body>& workflow,
                                          duration timeout) try {
  auto run = read_run(calls, id);
  if (!run) return std::nullopt;
  return detail::dry_run(workflow, *std::move(run), timeout);
} catch (const call_error& refusal) {
  const errc code = refusal.code();
  if (code == errc::not_found) return std::nullopt;
  if (code != errc::data_loss && code != errc::failed_precondition && code != errc::invalid_argument &&
      code != errc::internal)
    throw;
  return detail::findings{rehearsed_run::verdict::unchecked, {refusal.what()}};
}

}  // namespace

rehearsal app::rehearse(const rehearsal_options& options) const {
  detail::throw_if_failed(state_->check_usable());
  handler_scope::check_outside_workflow("app.rehearse");
  if (options.timeout <= duration{} || options.timeout > std::chrono::hours{24})
    throw_call_error({errc::invalid_argument, "must be from 1 ms to a day", "timeout"});
  const app_worker::handler_table workflows = worker_->workflows();
  if (workflows.empty())
    throw_call_error({errc::failed_precondition, "there is no workflow to rehearse: add the handlers with on()", {}});
  client node{state_->connection};
  std::vector<v1::Task> runs;
  for (const auto& workflow : workflows) add_runs(node, workflow.first, options, runs);
  rehearsal report;
  for (std::size_t done = 0; done < runs.size(); ++done) {
    if (options.on_progress) options.on_progress(done, runs.size());
    const v1::Task& run = runs[done];
    auto found = check_run(state_->connection, run.id(), workflows.at(run.spec().type()), options.timeout);
    if (found && found->outcome != rehearsed_run::verdict::unchecked) ++report.checked;
    if (found && !found->messages.empty())
      report.runs.push_back({to_string(task_id{run.id()}), run.spec().type(), run.status().run().version(),
                             found->outcome, std::move(found->messages)});
  }
  if (options.on_progress) options.on_progress(runs.size(), runs.size());
  return report;
}

}  // namespace hive
