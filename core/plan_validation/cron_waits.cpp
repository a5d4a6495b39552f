#include "core/plan_validation/cron_waits.hpp"

#include <utility>
#include <vector>

#include "core/cron/calendar.hpp"
#include "core/validation/text_rules.hpp"

namespace hive::core {
namespace {

constexpr std::int64_t first_unix_s = 1'735'689'600;  // 2025: no plan is older
constexpr std::int64_t last_unix_s = 4'102'444'800;   // 2100

}  // namespace

std::optional<error> check_cron_wait(const v1::StepWait& wait) {
  if (wait.until_cron().empty()) return std::nullopt;
  if (const auto line = cron::cron_line::parse(wait.until_cron()); !line)
    return invalid("wait.until_cron", line.failure().message);
  if (const auto zone = cron::time_zone::find(wait.time_zone()); !zone)
    return error{zone.failure().code, zone.failure().message, "wait.time_zone"};
  return std::nullopt;
}

void add_zone_offsets(v1::PlanStep& step) {
  if (step.wait().time_zone().empty()) return;
  const cron::time_zone zone = *cron::time_zone::find(step.wait().time_zone());
  for (std::int64_t since = first_unix_s; since < last_unix_s; since = zone.at(since).end) {
    v1::ZoneOffset& one = *step.add_zone_offsets();
    one.set_since_unix_s(since);
    one.set_offset_s(static_cast<std::int32_t>(zone.at(since).offset));
  }
}

std::int64_t end_of_cron_wait(const v1::PlanStep& step, std::int64_t now_unix_ms) {
  const auto line = cron::cron_line::parse(step.wait().until_cron());
  if (!line) return time_unix_ms_max;
  std::vector<cron::zone_span> spans;
  for (const v1::ZoneOffset& one : step.zone_offsets()) spans.push_back({one.since_unix_s(), 0, one.offset_s()});
  const cron::calendar times{*line, spans.empty() ? cron::time_zone{} : cron::time_zone::of(std::move(spans))};
  return times.next(now_unix_ms).value_or(time_unix_ms_max);
}

}  // namespace hive::core
