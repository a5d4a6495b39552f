// The task manager's handler for the figures of task types.
#include "actors/front/ledger_facade.hpp"
#include "actors/tasks/task_manager.hpp"
#include "core/validation/text_rules.hpp"
#include "core/views/live_attempts.hpp"
#include "metrics/activity.hpp"

namespace hive {
namespace {

result<v1::GetTypeStatsResponse> read_type_stats(const service_context& node, const core::table_reader& tables,
                                                 const v1::GetTypeStatsRequest& request) {
  constexpr std::int64_t period_ms_min = metrics::type_activity::period_ms_min;
  constexpr std::int64_t period_ms_max = metrics::attempt_history::period_ms_max;
  constexpr std::uint64_t type_bytes_max = 128;
  if (request.period_ms() < period_ms_min || request.period_ms() > period_ms_max)
    return core::out_of_range("period_ms", request.period_ms(), period_ms_min, period_ms_max);
  if (const auto checked = core::check_text(request.type(), type_bytes_max, "type"); !checked) return checked.failure();
  auto [starts, with_timeouts] = core::read_attempt_starts(tables);
  const metrics::live_attempts live{core::count_retrying_tasks(tables), std::move(starts), std::move(with_timeouts)};
  if (node.probe == nullptr) return metrics::activity{}.read_types(request, log_now_unix_ms(node), live);
  return node.probe->history().read_types(request, log_now_unix_ms(node), live);
}

}  // namespace

caf::result<v1::GetTypeStatsResponse> task_manager_state::serve(v1::GetTypeStatsRequest& request) {
  if (request.period_ms() == 0) request.set_period_ms(metrics::type_activity::period_ms_default);
  return searches.answer(*this, request, [&node = *context](const auto& tables, const auto& asked) {
    return read_type_stats(node, tables, asked);
  });
}

}  // namespace hive
