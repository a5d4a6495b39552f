#include <algorithm>
#include <utility>

#include "core/listing/scope_view.hpp"
#include "core/queries/page_size.hpp"
#include "core/queries/queries.hpp"
#include "core/records/record_reader.hpp"
#include "core/records/schedule_runs.hpp"
#include "core/validation/text_rules.hpp"

namespace hive::core {

using namespace views;

namespace {

constexpr std::uint32_t runs_counted_max = 10'000;

void complete(const table_reader& tables, v1::Schedule& schedule) {
  std::uint32_t runs = 0;
  std::uint32_t waiting = 0;
  scan_runs(tables, schedule.id(), [&](task_id, bool is_waiting) {
    ++(is_waiting ? waiting : runs);
    return runs < runs_counted_max && waiting <= backfill_waiting_max;
  });
  schedule.mutable_status()->set_under_way(runs);
  schedule.mutable_status()->set_backfill_waiting(waiting);
  for (auto& firing : *schedule.mutable_status()->mutable_recent()) {
    const auto made = firing.task_id() == 0 ? std::nullopt : read_status(tables, firing.task_id());
    // An older run that is kept longer, such as a failed one, must not pass for the last.
    if (!made && firing.task_id() != 0) schedule.mutable_status()->clear_last_finished();
    if (!made) continue;
    firing.set_state(made->state());
    if (!is_final_state(made->state())) continue;
    const std::int64_t began = made->started_unix_ms() != 0 ? made->started_unix_ms() : made->created_unix_ms();
    // The report of a start can arrive as late as that of the end, so the worker may have measured more.
    const auto took_ms = std::max<std::int64_t>({0, made->ran_ms(), made->finished_unix_ms() - began});
    firing.set_duration_ms(static_cast<std::uint64_t>(took_ms));
    *schedule.mutable_status()->mutable_last_finished() = firing;
  }
}

}  // namespace

result<v1::Schedule> get_schedule(const table_reader& tables, std::string_view name) {
  const auto id = name.empty() ? std::nullopt : tables.get(table::schedule_name, key{}.bytes(name));
  auto schedule = id ? read_record<v1::Schedule>(tables, table::schedule, std::string{*id}) : std::nullopt;
  if (!schedule) return error{errc::not_found, "there is no schedule " + in_quotes(name), "name"};
  auto work = read_record<v1::ScheduledWork>(tables, table::schedule_work, key{}.u64(schedule->id()));
  if (!work) throw broken_invariant{"schedule " + in_quotes(name) + " has lost its task or plan"};
  if (work->has_task()) schedule->mutable_spec()->mutable_task()->Swap(work->mutable_task());
  if (work->has_plan()) schedule->mutable_spec()->mutable_plan()->Swap(work->mutable_plan());
  if (work->has_definition()) schedule->mutable_spec()->mutable_definition()->Swap(work->mutable_definition());
  complete(tables, *schedule);
  return *std::move(schedule);
}

result<v1::ListSchedulesResponse> list_schedules(const table_reader& tables, const v1::ListSchedulesRequest& request) {
  const auto limit = checked_limit(request.limit(), 100, 1000);
  if (!limit) return limit.failure();
  v1::ListSchedulesResponse response;
  std::size_t bytes = 0;
  bool has_more = false;
  // A name that begins with this one, and the first byte that can follow it.
  const std::string from = request.after_name().empty() ? std::string{} : request.after_name() + '\0';
  tables.scan(table::schedule_name, from, [&](std::string_view, std::string_view id) {
    has_more = response.schedules_size() == static_cast<int>(*limit) || bytes >= page_bytes_max;
    if (has_more) return false;
    auto schedule = read_record<v1::Schedule>(tables, table::schedule, std::string{id});
    if (!schedule) throw broken_invariant{"a schedule name points to no schedule"};
    if (request.caller().has_scope() && !scope_view{tables, request.caller().scope()}.has_schedule(*schedule))
      return true;
    complete(tables, *schedule);
    bytes += schedule->ByteSizeLong();
    *response.add_schedules() = *std::move(schedule);
    return true;
  });
  if (has_more) response.set_next_after_name(response.schedules().rbegin()->spec().name());
  return response;
}

}  // namespace hive::core
