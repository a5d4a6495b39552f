#include "core/cron/firings.hpp"

#include <algorithm>
#include <optional>
#include <string>

#include "base/fnv.hpp"

namespace hive::cron {
namespace {

constexpr std::uint32_t catch_up_max_default = 100;
constexpr std::int64_t window_ms_default = 3'600'000;
/// Times that were missed are counted exactly up to so many; of every so long, and of every minute or hour, always.
constexpr std::uint64_t counted_max = 10'000;

/// The last time from `first`, which is one, up to and with `until`. Halves what lies in between.
std::int64_t last_time(const calendar& times, std::int64_t first, std::int64_t until) {
  std::int64_t last = first;
  for (std::int64_t end = until; last < end;) {
    const std::int64_t middle = last + (end - last) / 2;
    const auto found = times.next(middle);
    if (found && *found <= until) {
      last = *found;
    } else {
      end = middle;
    }
  }
  return last;
}

/// Those that fire, in their order. `last`: the newest of all.
std::vector<std::int64_t> choose(const v1::Schedule& schedule, const calendar& times, std::int64_t last,
                                 std::int64_t now) {
  const v1::ScheduleSpec& spec = schedule.spec();
  const std::int64_t first = schedule.status().next_fire_unix_ms();
  if (now - schedule.status().next_start_unix_ms() <= late_ms_max) {  // none of them was missed
    std::vector<std::int64_t> all{first};
    while (all.back() < last) all.push_back(times.next(all.back()).value_or(last));
    return all;
  }
  const std::int64_t window = spec.catch_up_window_ms() == 0 ? window_ms_default : spec.catch_up_window_ms();
  const std::int64_t start = last == first ? schedule.status().next_start_unix_ms() : start_of(spec, times, last);
  const bool is_on_time = now - start <= late_ms_max;
  if (!is_on_time && (spec.catch_up() == v1::CATCH_UP_NONE || now - last > window)) return {};
  std::vector<std::int64_t> chosen{last};
  if (spec.catch_up() != v1::CATCH_UP_ALL) return chosen;
  const std::size_t count_max = spec.catch_up_max() == 0 ? catch_up_max_default : spec.catch_up_max();
  while (chosen.size() < count_max && chosen.back() > first) {
    const std::int64_t before = last_time(times, first, chosen.back() - 1);
    if (now - before > window) break;
    chosen.push_back(before);
  }
  std::reverse(chosen.begin(), chosen.end());
  return chosen;
}

std::string why_missed(const v1::ScheduleSpec& spec) {
  switch (spec.catch_up()) {
    case v1::CATCH_UP_NONE:
      return "missed (no leader, or a full disk), and catch_up is none";
    case v1::CATCH_UP_ALL:
      return "missed (no leader, or a full disk), and beyond catch_up_window or catch_up_max";
    default:
      return "missed (no leader, or a full disk), and catch_up runs only the last one";
  }
}

}  // namespace

std::int64_t start_of(const v1::ScheduleSpec& spec, const calendar& times, std::int64_t fire_unix_ms) {
  if (spec.jitter_ms() <= 0) return fire_unix_ms;
  auto later = static_cast<std::int64_t>(fnv1a(spec.name()) % static_cast<std::uint64_t>(spec.jitter_ms() + 1));
  if (const auto after = times.next(fire_unix_ms)) later = std::min(later, (*after - fire_unix_ms) / 2);
  return fire_unix_ms + later;
}

std::vector<v1::FireSchedule> due_firings(const v1::Schedule& schedule, const calendar& times,
                                          std::int64_t now_unix_ms) {
  const v1::ScheduleStatus& status = schedule.status();
  const std::int64_t first = status.next_fire_unix_ms();
  if (first == 0 || status.next_start_unix_ms() > now_unix_ms) return {};
  std::int64_t last = last_time(times, first, now_unix_ms);
  std::optional<std::int64_t> next = times.next(last);
  if (last > first && start_of(schedule.spec(), times, last) > now_unix_ms) {  // its jitter is not over
    next = last;
    last = last_time(times, first, last - 1);
  }
  const std::vector<std::int64_t> chosen = choose(schedule, times, last, now_unix_ms);
  const std::uint64_t all = 1 + times.count(first, last, counted_max);

  std::vector<v1::FireSchedule> commands(std::max<std::size_t>(chosen.size(), 1));
  for (std::size_t i = 0; i < commands.size(); ++i) {
    v1::FireSchedule& command = commands[i];
    command.set_schedule_id(schedule.id());
    command.set_due_unix_ms(i == 0 ? first : chosen[i]);
    if (i < chosen.size()) {
      command.set_fire_unix_ms(chosen[i]);
      command.set_fire_time(times.zone().text_of(chosen[i]));
    }
    if (i + 1 < chosen.size()) {
      command.set_next_fire_unix_ms(chosen[i + 1]);
      command.set_next_start_unix_ms(chosen[i + 1]);
    } else if (next) {
      command.set_next_fire_unix_ms(*next);
      command.set_next_start_unix_ms(start_of(schedule.spec(), times, *next));
    }
  }
  if (all > chosen.size()) {
    commands.front().set_missed(all - chosen.size());
    commands.front().set_missed_text(why_missed(schedule.spec()));
  }
  return commands;
}

}  // namespace hive::cron
