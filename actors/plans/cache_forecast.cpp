#include "actors/plans/cache_forecast.hpp"

#include <algorithm>
#include <string>
#include <utility>

#include "actors/plans/plan_rehearsal.hpp"
#include "core/records/record_reader.hpp"
#include "core/records/step_end.hpp"
#include "core/scope/array_rows.hpp"
#include "core/scope/nested_work.hpp"
#include "core/scope/step_references.hpp"
#include "core/validation/text_rules.hpp"

namespace hive {
namespace {

using v1::StepForecast;

constexpr int forecast_steps_max = 10'000;

StepForecast foreseen(StepForecast::Outcome outcome, std::string reason) {
  StepForecast made;
  made.set_outcome(outcome);
  made.set_reason(std::move(reason));
  return made;
}

/// Reads what has become of the steps of a rehearsed plan.
class forecast_reader {
 public:
  forecast_reader(const core::table_reader& tables, const core::plan_draft& plan, plan_id id)
      : tables_(tables), plan_(plan), first_(core::views::read_plan(tables, id.value).value().first_step_task_id()) {}

  [[nodiscard]] StepForecast read(std::uint32_t index, bool uses_cache) const {
    const v1::PlanStep& step = plan_.steps[index].step();
    const v1::TaskStatus status = status_of(index);
    const bool is_skipped = status.state() == v1::TASK_STATE_SKIPPED;
    if (step.is_left_out()) return foreseen(StepForecast::OUTCOME_SKIP, "no target needs it");
    if (is_skipped && core::end_of(status) != core::need_end::bad)
      return foreseen(StepForecast::OUTCOME_SKIP, core::views::name_of(status.reason()));
    if (!uses_cache) return foreseen(StepForecast::OUTCOME_RUN, "it does not use the cache");
    if (bypasses_cache(step)) return foreseen(StepForecast::OUTCOME_RUN, "it bypasses the cache");
    if (const std::string need = find_forcing_need(index); !need.empty())
      return foreseen(StepForecast::OUTCOME_RUN, core::in_quotes(need) + " runs first, and hands the step no file");
    if (plan_.steps.front().step().takes_fingerprints() && status_of(0).state() != v1::TASK_STATE_COMPLETED)
      return foreseen(StepForecast::OUTCOME_UNKNOWN, "a dry run does not check the plan's external inputs");
    if (is_skipped || status.unmet_needs() != 0) return behind_needs(step);
    if (status.array_id() != 0 || status.sub_plan().plan_id() != 0) return of_parts(index, status);
    return of_lookup(status);
  }

 private:
  [[nodiscard]] v1::TaskStatus status_of(std::uint32_t index) const {
    return core::views::read_status(tables_, first_ + index).value();
  }

  [[nodiscard]] bool bypasses_cache(const v1::PlanStep& step) const {
    const auto& names = plan_.begin.document().no_cache();
    return std::any_of(names.begin(), names.end(),
                       [&](const auto& name) { return name == "*" || name == step.name(); });
  }

  /// A need that makes the step miss the cache, whatever its result is; empty if there is none.
  [[nodiscard]] std::string find_forcing_need(std::uint32_t index) const {
    if (!plan_.steps[index].step().condition().empty()) return {};
    for (const core::unreferenced_need& need : core::unreferenced_needs(tables_, first_ + index)) {
      const v1::TaskStatus status = core::views::read_status(tables_, need.task).value();
      if (status.state() == v1::TASK_STATE_QUEUED && !status.is_array() && !status.has_sub_plan()) return need.name;
    }
    return {};
  }

  [[nodiscard]] StepForecast behind_needs(const v1::PlanStep& step) const {
    for (const std::uint32_t need : step.needs()) {
      const v1::TaskStatus status = status_of(need);
      if (core::views::is_final_state(status.state()) && core::end_of(status) != core::need_end::bad) continue;
      return foreseen(StepForecast::OUTCOME_UNKNOWN,
                      "its key depends on the result of " + core::in_quotes(plan_.steps[need].step().name()));
    }
    return foreseen(StepForecast::OUTCOME_UNKNOWN, "it waits for the other steps");
  }

  static StepForecast of_lookup(const v1::TaskStatus& status) {
    if (status.reason() == v1::REASON_CACHED) {
      return foreseen(StepForecast::OUTCOME_CACHED,
                      "the cache has the result of " + to_string(task_id{status.cache().source_task_id()}));
    }
    if (!status.has_cache()) {
      return foreseen(StepForecast::OUTCOME_UNKNOWN,
                      status.reason_text().empty() ? core::views::name_of(status.reason()) : status.reason_text());
    }
    if (status.reason() == v1::REASON_SAME_KEY_RUNNING)
      return foreseen(StepForecast::OUTCOME_UNKNOWN, "it would wait for another step with the same key");
    std::string parts;
    for (const std::string& part : status.cache().changed()) parts += (parts.empty() ? "" : ", ") + part;
    return foreseen(StepForecast::OUTCOME_RUN,
                    parts.empty() ? "it is not in the cache" : "its key differs in: " + parts);
  }

  /// An array or a sub-plan. Without a worker, only the cache can have completed its parts.
  [[nodiscard]] StepForecast of_parts(std::uint32_t index, const v1::TaskStatus& status) const {
    const auto needs_worker = [](task_id, const v1::TaskStatus& part) {
      return part.state() == v1::TASK_STATE_QUEUED && !part.is_array() && !part.has_sub_plan();
    };
    StepForecast made;
    if (status.state() == v1::TASK_STATE_COMPLETED) {
      made.set_outcome(StepForecast::OUTCOME_CACHED);
    } else {
      const bool runs = core::has_task_within(tables_, task_id{first_ + index}, needs_worker);
      made.set_outcome(runs ? StepForecast::OUTCOME_RUN : StepForecast::OUTCOME_UNKNOWN);
    }
    if (status.is_array()) {
      const v1::Array row = core::read_array(tables_, status.array_id());
      made.set_items(row.count());
      made.set_items_cached(row.completed());
      made.set_reason((row.next() < row.count() ? "at least " : "") + std::to_string(row.completed()) + " of " +
                      std::to_string(row.count()) + " items are cached");
      if (row.failed() != 0 && made.outcome() == StepForecast::OUTCOME_CACHED)
        made.set_outcome(StepForecast::OUTCOME_UNKNOWN);
    } else {
      const auto inner = core::views::read_plan_status(tables_, status.sub_plan().plan_id()).value_or(v1::PlanStatus{});
      made.set_reason(std::to_string(inner.steps_completed()) + " of " + std::to_string(inner.steps_arrived()) +
                      " steps of its sub-plan need not run");
    }
    return made;
  }

  const core::table_reader& tables_;
  const core::plan_draft& plan_;
  std::uint64_t first_;
};

/// Calls `take(index, forecast, uses_cache)` for each step that is not reused, unless none of them uses the cache.
template <class Take>
result<void> forecast_steps(const service_context& context, const core::plan_draft& plan,
                            const google::protobuf::RepeatedPtrField<v1::TreeListing>& local_trees,
                            const std::string& rerun_revision, const v1::Caller& caller, Take take) {
  core::step_search cached{plan.begin.documents(), [](const v1::PlannedStep& one) { return one.step().is_cached(); }};
  const auto uses_cache = [&](const v1::PlannedStep& one) { return !one.step().has_reuse() && cached.finds_in(one); };
  if (std::none_of(plan.steps.begin(), plan.steps.end(), uses_cache)) return {};
  const auto snapshot = context.store->read();
  plan_rehearsal rehearsal{*snapshot, context.limits, context.rules_level, log_now_unix_ms(context), caller};
  const auto id = rehearsal.run(plan, local_trees, rerun_revision);
  if (!id) return id.failure();
  const forecast_reader reader{rehearsal.tables(), plan, *id};
  for (std::uint32_t index = 0; index < plan.steps.size(); ++index) {
    const v1::PlannedStep& planned = plan.steps[index];
    if (planned.step().has_reuse()) continue;
    StepForecast step = reader.read(index, uses_cache(planned));
    step.set_name(planned.step().name());
    take(static_cast<int>(index), std::move(step), uses_cache(planned));
  }
  return {};
}

template <class Counts>
void count_forecast(const StepForecast& step, Counts& counts) {
  if (step.outcome() == StepForecast::OUTCOME_CACHED) counts.set_cached_count(counts.cached_count() + 1);
  if (step.outcome() == StepForecast::OUTCOME_UNKNOWN) counts.set_unknown_count(counts.unknown_count() + 1);
}

}  // namespace

result<v1::CacheForecast> forecast_cache(const service_context& context, const core::plan_draft& plan,
                                         const google::protobuf::RepeatedPtrField<v1::TreeListing>& local_trees,
                                         const v1::Caller& caller) {
  v1::CacheForecast all;
  const auto made = forecast_steps(context, plan, local_trees, {}, caller, [&](int index, StepForecast step, bool) {
    count_forecast(step, all);
    if (step.outcome() == StepForecast::OUTCOME_RUN) all.set_run_count(all.run_count() + 1);
    if (index >= forecast_steps_max) return all.set_steps_omitted(all.steps_omitted() + 1);
    *all.add_steps() = std::move(step);
  });
  if (!made) return made.failure();
  return all;
}

void add_rerun_forecast(const service_context& context, const core::plan_draft& plan, const std::string& rerun_revision,
                        const v1::RerunPlanRequest& request, v1::RerunPlanResponse& response) {
  const auto take = [&](int index, StepForecast step, bool uses_cache) {
    count_forecast(step, response);
    if (uses_cache && index < response.steps_size() &&
        response.steps(index).action() == v1::RerunPlanResponse::RerunStep::ACTION_RUN)
      *response.mutable_steps(index)->mutable_forecast() = std::move(step);
  };
  if (const auto made = forecast_steps(context, plan, request.local_trees(), rerun_revision, request.caller(), take);
      !made)
    response.add_warnings("cannot tell which steps would hit the cache: " + made.failure().message);
}

}  // namespace hive
