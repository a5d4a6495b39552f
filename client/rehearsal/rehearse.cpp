// Finds the unfinished runs of an app's workflows, and reads what a worker would be given for each.
#include <algorithm>
#include <limits>
#include <set>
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

/// Which task types the app serves, and which it has probably dropped.
class type_judge {
 public:
  type_judge(client& node, const std::string& app_name, std::map<std::string, detail::input_check> served)
      : served_(std::move(served)), prefixes_{app_name + "."} {
    for (const auto& one : served_) prefixes_.insert(prefix_of(one.first));
    v1::ListWorkersRequest request;
    request.set_active_only(true);
    do {
      const v1::ListWorkersResponse page = node.list_workers(request).value();
      for (const v1::Worker& one : page.workers()) {
        const auto& types = one.spec().task_types();
        const bool is_replaced =
            std::ranges::any_of(types, [this](const auto& type) { return served_.contains(type); }) ||
            (one.spec().name().starts_with(app_name + "-") && !one.spec().workflows().empty());
        if (!is_replaced) served_by_others_.insert(types.begin(), types.end());
      }
      request.set_after_id(page.next_after_id());
    } while (request.after_id() != 0);
  }

  /// A type with an unfamiliar prefix belongs to another app, even if that has no worker now.
  [[nodiscard]] bool is_dropped(const std::string& type) const {
    return !served_.contains(type) && !served_by_others_.contains(type) && prefixes_.contains(prefix_of(type));
  }

  /// Why the task cannot start, as far as this app can tell.
  [[nodiscard]] std::optional<std::string> obstacle_to(const v1::Task& task) const try {
    const std::string& type = task.spec().type();
    if (is_dropped(type)) return "the app has no handler for " + type + ", and no other app's worker serves it";
    // An item has another payload, and a run has its own replay.
    if (served_.contains(type) && !task.status().is_array() && !task.status().has_journal())
      served_.at(type)(task.spec().payload());
    return std::nullopt;
  } catch (const std::exception& misfit) {
    return misfit.what();
  }

 private:
  /// With its dot; empty if the type has none.
  static std::string prefix_of(const std::string& type) { return type.substr(0, type.find('.') + 1); }

  const std::map<std::string, detail::input_check> served_;
  std::set<std::string> prefixes_;
  std::set<std::string> served_by_others_;
};

void for_each_unfinished(client& node, v1::ListTasksRequest request,
                         const std::function<void(const v1::Task&)>& visit) {
  request.set_limit(runs_per_page);
  for (const v1::TaskState state : {v1::TASK_STATE_SCHEDULED, v1::TASK_STATE_BLOCKED, v1::TASK_STATE_QUEUED,
                                    v1::TASK_STATE_LEASED, v1::TASK_STATE_RUNNING})
    request.add_states(state);
  do {
    const v1::ListTasksResponse page = node.list_tasks(request).value();
    for (const v1::Task& listed : page.tasks()) {
      if (!listed.status().is_plan_parent()) visit(listed);
    }
    request.set_page_token(page.next_page_token());
  } while (!request.page_token().empty());
}

/// Finds the open children that cannot start, which a replay of their parent does not reach.
void check_children(client& node, std::uint64_t id, const type_judge& types, detail::findings& found) {
  constexpr std::size_t messages_max = 10;
  v1::ListTasksRequest request;
  request.set_parent_task_id(id);
  request.set_with_payload(true);
  for_each_unfinished(node, request, [&](const v1::Task& child) {
    const auto obstacle = types.obstacle_to(child);
    if (!obstacle || found.messages.size() >= messages_max) return;
    found.outcome = rehearsed_run::verdict::bug;
    found.messages.push_back("its child " + to_string(task_id{child.id()}) + " cannot start: " + *obstacle);
  });
}

/// Empty if the run has moved on since `known` was read.
std::vector<v1::JournalKey> read_awaited_signals(client& node, std::uint64_t id, const v1::JournalPage& known) {
  v1::GetJournalRequest request;
  request.set_task_id(id);
  request.set_only_asked(true);
  const v1::JournalPage asked = node.journal(request).value().journal();
  std::vector<v1::JournalKey> keys;
  if (asked.last_number() != known.last_number() || asked.generation() != known.generation()) return keys;
  for (const v1::JournalEntry& entry : asked.entries()) {
    if (entry.key().kind() == v1::JournalKey::KIND_SIGNAL) keys.push_back(entry.key());
  }
  return keys;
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
std::optional<detail::stored_run> read_run(const std::shared_ptr<channel>& calls, std::uint64_t id) {
  client node{calls};
  for (int reads = 0; reads < reads_max; ++reads) {
    v1::TaskAssignment run;
    *run.mutable_journal() = read_journal(node, id);
    const v1::Task stored = node.get_task(task_id{id}, {.with_result = false}).value();
    if (is_final(stored.status().state()) || !durable::has_history(run.journal())) return std::nullopt;
    if (stored.status().journal().generation() != run.journal().generation()) continue;  // the payload is newer
    run.set_task_id(id);
    *run.mutable_spec() = stored.spec();
    durable::take_facts_from_journal(run);
    resolve_payload(*calls, stored, run);
    auto signals = read_awaited_signals(node, id, run.journal());
    return detail::stored_run{std::move(run), std::move(signals), stored.status().journal().untaken_signals() > 0};
  }
  throw_call_error({errc::failed_precondition, "the run restarts faster than its journal can be read", {}});
}

/// Nothing if there is no run to check any more. Throws call_error for a failure that all other runs would have too.
std::optional<detail::findings> check_run(const std::shared_ptr<channel>& calls, std::uint64_t id,
                                          const std::shared_ptr<const detail::handler_body>& workflow,
                                          const type_judge& types, duration timeout) try {
  auto run = read_run(calls, id);
  if (!run) return std::nullopt;
  const auto is_open_call = [](const v1::JournalEntry& one) { return one.child_task_id() != 0 && one.number() == 0; };
  const bool has_children = std::ranges::any_of(run->assignment.journal().entries(), is_open_call);
  detail::findings found = detail::dry_run(workflow, *std::move(run), timeout);
  if (client node{calls}; has_children) check_children(node, id, types, found);
  return found;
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
  const type_judge types{node, state_->name, worker_->input_checks()};
  rehearsal report;
  std::vector<std::pair<std::uint64_t, rehearsed_run>> runs;
  v1::ListTasksRequest request;
  request.set_has_journal(true);
  request.set_version(options.version.value_or(""));
  for_each_unfinished(node, request, [&](const v1::Task& listed) {
    const std::string& type = listed.spec().type();
    const std::string& pin = listed.status().run().version();
    if (options.version.value_or(pin) != pin) return;
    rehearsed_run run{to_string(task_id{listed.id()}), type, pin, rehearsed_run::verdict::unchecked, {}};
    if (workflows.contains(type)) {
      runs.emplace_back(listed.id(), std::move(run));
    } else if (types.is_dropped(type)) {
      run.messages.push_back(types.obstacle_to(listed).value_or(""));
      report.runs.push_back(std::move(run));
    }
  });
  for (std::size_t done = 0; done < runs.size(); ++done) {
    if (options.on_progress) options.on_progress(done, runs.size());
    auto& [id, run] = runs[done];
    auto found = check_run(state_->connection, id, workflows.at(run.task_type), types, options.timeout);
    if (found && found->outcome != rehearsed_run::verdict::unchecked) ++report.checked;
    if (found && !found->messages.empty())
      report.runs.push_back({run.task_id, run.task_type, run.version, found->outcome, std::move(found->messages)});
  }
  if (options.on_progress) options.on_progress(runs.size(), runs.size());
  return report;
}

}  // namespace hive
