#include "core/queries/definition_queries.hpp"

#include <algorithm>
#include <functional>
#include <limits>
#include <map>
#include <string>
#include <utility>
#include <vector>

#include "core/listing/scope_view.hpp"
#include "core/plan_validation/plan_parameters.hpp"
#include "core/queries/page_size.hpp"
#include "core/records/definition_rows.hpp"
#include "core/records/record_reader.hpp"

namespace hive::core {
namespace {

constexpr int schedules_shown_max = 100;
constexpr std::size_t run_rows_scanned_max = 100'000;
constexpr std::size_t grid_cells_max = 100'000;

/// Visits a definition's plans below `before` (0: all), newest first, until `visit` returns false.
void scan_definition_runs(const table_reader& tables, const std::string& name, std::uint64_t before,
                          const std::function<bool(std::uint64_t plan, std::uint32_t version)>& visit) {
  const key prefix = definition_prefix(name);
  const key end = definition_user_key(name, before == 0 ? std::numeric_limits<std::uint64_t>::max() : before);
  tables.scan_back(table::definition_run, end, [&](std::string_view at, std::string_view value) {
    return at.starts_with(prefix.view()) && visit(read_u64(at, prefix.view().size()), read_u32(value, 0));
  });
}

/// Nothing for a plan that is being purged.
std::optional<v1::DefinitionRun> read_definition_run(const table_reader& tables, std::uint64_t plan,
                                                     std::uint32_t version) {
  const auto status = views::read_plan_status(tables, plan);
  if (!status || !views::is_visible_plan(*status)) return std::nullopt;
  v1::DefinitionRun run;
  run.set_plan_id(plan);
  run.set_version(version);
  run.set_state(status->state());
  run.set_created_unix_ms(status->created_unix_ms());
  run.set_finished_unix_ms(status->finished_unix_ms());
  run.set_created_by(status->created_by());
  return run;
}

bool is_run_of_schedule(const table_reader& tables, std::uint64_t plan, const std::string& schedule) {
  const auto spec = views::read_spec_without_payload(tables, plan);
  return spec && spec->made_for().schedule_id() != 0 && spec->made_for().schedule() == schedule;
}

/// Adds the steps of runs to a page, in one column for each step name.
class step_grid {
 public:
  step_grid(const table_reader& tables, v1::ListDefinitionRunsResponse& page) : tables_(tables), page_(page) {}

  /// Fills a run that is not in the page yet. False if it no longer fits; the first one always does.
  bool fill(v1::DefinitionRun& run) {
    const auto spec = views::read_plan(tables_, run.plan_id());
    if (!spec) throw broken_invariant{"a run of the definition has lost its plan"};
    const std::vector<std::size_t>& columns = columns_of(run, spec->step_count());
    const std::size_t cells = names_.size() * static_cast<std::size_t>(page_.runs_size() + 1);
    if (!page_.runs().empty() && (cells > grid_cells_max || name_bytes_ > page_bytes_max)) return false;
    width_ = names_.size();
    widen(run);
    for (std::size_t i = 0; i < columns.size(); ++i) {
      const auto status = views::read_status(tables_, spec->first_step_task_id() + i);
      if (!status) continue;
      (*run.mutable_step_states())[columns[i]] = static_cast<char>('0' + status->state());
      if (status->started_unix_ms() == 0 || !views::is_final_state(status->state())) continue;
      // The report of a start can arrive as late as that of the end, so the worker may have measured more.
      const auto took_ms =
          std::max<std::int64_t>({0, status->ran_ms(), status->finished_unix_ms() - status->started_unix_ms()});
      run.set_step_durations_ms(static_cast<int>(columns[i]), static_cast<std::uint64_t>(took_ms));
    }
    return true;
  }

  /// Adds the names, and gives all runs the same number of columns.
  void finish() {
    for (std::size_t i = 0; i < width_; ++i) page_.add_step_names(names_[i]);
    for (v1::DefinitionRun& run : *page_.mutable_runs()) widen(run);
  }

 private:
  void widen(v1::DefinitionRun& run) const {
    run.mutable_step_states()->resize(width_, '0');
    run.mutable_step_durations_ms()->Resize(static_cast<int>(width_), 0);
  }

  /// By step index. All runs of a version have the same steps in the same order, so their names are read once.
  /// Version 0 is a plan without a definition, whose steps can differ in each run.
  const std::vector<std::size_t>& columns_of(const v1::DefinitionRun& run, std::uint32_t step_count) {
    by_version_.erase(0);
    const auto [known, is_new] = by_version_.try_emplace(run.version());
    for (std::uint32_t i = 0; is_new && i < step_count; ++i) {
      const auto step = views::read_step(tables_, run.plan_id(), i);
      if (!step) throw broken_invariant{"a step of the plan is missing"};
      const auto column = by_name_.emplace(step->name(), names_.size());
      if (column.second) {
        names_.push_back(step->name());
        name_bytes_ += step->name().size();
      }
      known->second.push_back(column.first->second);
    }
    return known->second;
  }

  const table_reader& tables_;
  v1::ListDefinitionRunsResponse& page_;
  std::map<std::uint32_t, std::vector<std::size_t>> by_version_;
  std::map<std::string, std::size_t> by_name_;
  std::vector<std::string> names_;
  std::size_t name_bytes_ = 0;
  std::size_t width_ = 0;  // the names of the runs that were filled
};

}  // namespace

result<v1::GetDefinitionResponse> get_definition(const table_reader& tables, const v1::GetDefinitionRequest& request) {
  auto stored = read_definition(tables, request.name(), request.version());
  if (!stored) return stored.failure();
  v1::GetDefinitionResponse response;
  response.mutable_definition()->Swap(stored->mutable_definition());
  response.mutable_document()->Swap(stored->mutable_document());
  response.mutable_source()->swap(*stored->mutable_source());
  *response.mutable_parameters() = response.document().parameters();
  for (v1::PlanParameter& parameter : *response.mutable_parameters()) parameter.set_type(type_of(parameter));
  const v1::DefinitionHead head = read_definition_head(tables, request.name()).value_or(v1::DefinitionHead{});
  for (auto version = head.versions().rbegin(); version != head.versions().rend(); ++version) {
    v1::Definition& listed = *response.add_versions();
    listed = version->definition();
    listed.set_name(request.name());
  }
  scan_definition_schedules(tables, request.name(), [&](std::uint64_t schedule, std::uint32_t) {
    if (request.caller().has_scope() && !scope_view{tables, request.caller().scope()}.has_schedule(schedule))
      return true;
    response.add_schedules(require_schedule(tables, schedule).spec().name());
    return response.schedules_size() < schedules_shown_max;
  });
  return response;
}

result<v1::ListDefinitionsResponse> list_definitions(const table_reader& tables,
                                                     const v1::ListDefinitionsRequest& request) {
  const auto limit = views::checked_limit(request.limit(), 100, 1000);
  if (!limit) return limit.failure();
  v1::ListDefinitionsResponse response;
  std::size_t bytes = 0;
  const key after = definition_prefix(request.after_name());
  tables.scan(table::definition, after, [&](std::string_view, std::string_view value) {
    auto head = views::parse_record<v1::DefinitionHead>(table::definition, value);
    if (!head || head->versions().empty()) return true;
    if (response.definitions_size() == static_cast<int>(*limit) || bytes >= page_bytes_max) {
      response.set_next_after_name(response.definitions().rbegin()->name());
      return false;
    }
    v1::Definition& listed = *response.add_definitions();
    listed.Swap(head->mutable_newest());
    scan_definition_runs(tables, listed.name(), 0, [&](std::uint64_t plan, std::uint32_t version) {
      if (auto run = read_definition_run(tables, plan, version)) *listed.mutable_last_run() = *std::move(run);
      return !listed.has_last_run();
    });
    bytes += listed.ByteSizeLong();
    return true;
  });
  return response;
}

result<v1::ListDefinitionRunsResponse> list_definition_runs(const table_reader& tables,
                                                            const v1::ListDefinitionRunsRequest& request) {
  const auto limit = views::checked_limit(request.limit(), 100, 1000);
  if (!limit) return limit.failure();
  if (!read_definition_head(tables, request.name())) return no_such_definition(request.name());
  v1::ListDefinitionRunsResponse page;
  step_grid grid{tables, page};
  std::size_t scanned = 0;
  std::uint64_t last_seen = 0;
  const auto take = [&](std::uint64_t plan, std::uint32_t version) {
    if (++scanned > run_rows_scanned_max) return false;
    if (request.version() != 0 && version != request.version()) return true;
    if (!request.schedule().empty() && !is_run_of_schedule(tables, plan, request.schedule())) return true;
    auto run = read_definition_run(tables, plan, version);
    if (!run) return true;
    if (page.runs_size() == static_cast<int>(*limit) || (request.with_steps() && !grid.fill(*run))) return false;
    *page.add_runs() = *std::move(run);
    return true;
  };
  scan_definition_runs(tables, request.name(), request.before_id(), [&](std::uint64_t plan, std::uint32_t version) {
    const bool has_room = take(plan, version);
    if (!has_room) page.set_next_before_id(last_seen);
    last_seen = plan;
    return has_room;
  });
  grid.finish();
  return page;
}

void add_recent_runs(const table_reader& tables, v1::GetScheduleResponse& response) {
  v1::ListDefinitionRunsResponse page;
  step_grid grid{tables, page};
  const auto& recent = response.schedule().status().recent();
  for (auto firing = recent.rbegin(); firing != recent.rend(); ++firing) {
    auto run = read_definition_run(tables, firing->task_id(), 0);
    if (!run) continue;
    if (!grid.fill(*run)) break;
    *page.add_runs() = *std::move(run);
  }
  grid.finish();
  response.mutable_runs()->Swap(page.mutable_runs());
  response.mutable_step_names()->Swap(page.mutable_step_names());
}

}  // namespace hive::core
