#include "core/plan_validation/cron_waits.hpp"

#include <utility>
#include <vector>

#include "core/cron/calendar.hpp"
#include "core/validation/text_rules.hpp"

namespace hive::core {
namespace {

constexpr std::int64_t first_unix_s = 1'735'689'600;  // 2025: no plan is older
constexpr std::int64_t last_unix_s = 4'102'444'800;   // 2100

/// The zone of a valid wait: its own, or the one in its cron line.
std::string zone_name_of(const v1::StepWait& wait) {
  const auto line = cron::cron_line::parse(wait.until_cron());
  return line && !line->zone_name().empty() ? line->zone_name() : wait.time_zone();
}

}  // namespace

std::optional<error> check_cron_wait(const v1::StepWait& wait) {
  if (wait.until_cron().empty()) return std::nullopt;
  if (const auto line = cron::cron_line::parse(wait.until_cron()); !line)
    return invalid("wait.until_cron", line.failure().message);
  const std::string name = zone_name_of(wait);
  if (!wait.time_zone().empty() && wait.time_zone() != name)
    return invalid("wait.time_zone", "differs from the time zone in the cron line");
  if (const auto zone = cron::time_zone::find(name); !zone)
    return error{zone.failure().code, zone.failure().message, "wait.time_zone"};
  return std::nullopt;
}

void add_zone_offsets(v1::PlanStep& step) {
  const std::string name = step.wait().until_cron().empty() ? std::string{} : zone_name_of(step.wait());
  if (name.empty()) return;
  const cron::time_zone zone = *cron::time_zone::find(name);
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
