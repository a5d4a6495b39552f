#include "tests/integration/cluster/judge.hpp"

#include <algorithm>
#include <utility>

namespace hive::test::judge {
namespace {

constexpr std::int64_t us_per_ms = 1'000;
constexpr std::int64_t period_tolerance_divisor = 10;
/// A longer pause between two turns is an outage.
constexpr std::int64_t outage_us = 1'000 * us_per_ms;

std::string name_of(const attempt& one) {
  return "attempt " + std::to_string(one.number) + " of task " + std::to_string(one.task);
}

struct turn {
  std::string group;
  std::int64_t start_us = 0;
  std::int64_t length_us = 0;
  std::int64_t run_us = 0;

  /// Leaves out an outage after the run. The node may have charged it to nobody, or to a lease that never started.
  [[nodiscard]] std::int64_t charged_us() const { return length_us - run_us > outage_us ? run_us : length_us; }
};

std::vector<turn> turns_of(const std::vector<attempt>& attempts, const std::vector<tenant>& tenants) {
  std::vector<turn> turns;
  for (const auto& one : attempts) {
    if (std::none_of(tenants.begin(), tenants.end(), [&](const tenant& each) { return each.group == one.group; }))
      continue;
    if (!turns.empty()) turns.back().length_us = one.start_us - turns.back().start_us;
    turns.push_back({one.group, one.start_us, one.end_us - one.start_us, one.end_us - one.start_us});
  }
  return turns;
}

/// The first period in which `ahead` got too much more than `behind`; empty if there is none.
std::string find_unfair_period(const std::vector<turn>& turns, const tenant& ahead, const tenant& behind,
                               std::int64_t longest_us) {
  const std::int64_t both_busy_us = std::max(ahead.busy_since_us, behind.busy_since_us);
  std::int64_t excess_us = 0;  // the largest of any period that ends here
  std::int64_t since_us = both_busy_us;
  for (const auto& one : turns) {
    if (one.start_us < both_busy_us) continue;
    if (one.group == ahead.group) excess_us += one.charged_us() / ahead.weight;
    if (one.group == behind.group) excess_us -= one.charged_us() / behind.weight;
    excess_us -= one.charged_us() / period_tolerance_divisor;
    const std::int64_t end_us = one.start_us + one.length_us;
    if (excess_us <= 0) {
      excess_us = 0;
      since_us = end_us;
    } else if (excess_us > 2 * longest_us) {
      return ahead.group + " got over " + std::to_string(excess_us / us_per_ms) + " ms more than its share beside " +
             behind.group + " within " + std::to_string((end_us - since_us) / us_per_ms) + " ms";
    }
  }
  return {};
}

}  // namespace

std::vector<attempt> read_record(std::istream& lines, const std::map<int, std::int64_t>& killed_us_by_pid,
                                 std::int64_t now_us) {
  std::vector<attempt> attempts;
  std::map<std::pair<std::uint64_t, std::uint32_t>, std::size_t> positions;
  std::string what;
  attempt one;
  int pid = 0;
  std::int64_t time_us = 0;
  while (lines >> what >> one.task >> one.number >> one.group >> pid >> time_us) {
    if (what == "end") {
      attempts.at(positions.at({one.task, one.number})).end_us = time_us;
      continue;
    }
    const auto killed = killed_us_by_pid.find(pid);
    one.start_us = time_us;
    one.end_us = std::max(time_us, killed == killed_us_by_pid.end() ? now_us : killed->second);
    positions[{one.task, one.number}] = attempts.size();
    attempts.push_back(one);
  }
  std::stable_sort(attempts.begin(), attempts.end(),
                   [](const attempt& left, const attempt& right) { return left.start_us < right.start_us; });
  return attempts;
}

std::vector<std::string> check_concurrency(const std::vector<attempt>& attempts, const std::string& group,
                                           std::size_t running_max) {
  std::vector<std::string> wrong;
  std::vector<const attempt*> running;
  for (const auto& one : attempts) {
    if (one.group != group || one.is_given_up) continue;
    std::erase_if(running, [&](const attempt* other) { return other->end_us <= one.start_us; });
    if (running.size() >= running_max) {
      wrong.push_back(group + " allows " + std::to_string(running_max) + " at once, but " + name_of(one) +
                      " started beside " + name_of(*running.front()));
    }
    running.push_back(&one);
  }
  return wrong;
}

std::vector<std::string> check_steps(std::istream& lines) {
  std::vector<std::string> wrong;
  std::map<std::string, std::pair<std::uint32_t, std::string>> returned;  // by step: the attempt and the value
  std::string what;
  std::string task;
  std::uint32_t number = 0;
  std::string step;
  std::string value;
  while (lines >> what >> task >> number >> step >> value) {
    const std::string name = "the step " + step + " of " + task;
    const auto known = returned.find(name);
    if (known == returned.end()) {
      if (what == "got") returned[name] = {number, value};
    } else if (what == "got" && value != known->second.second) {
      wrong.push_back(name + " returned two values");
    } else if (what == "ran" && number >= known->second.first) {
      wrong.push_back(name + " ran again after it had returned");
    }
  }
  return wrong;
}

std::vector<std::string> check_retries(const std::vector<attempt>& attempts) {
  std::vector<std::string> wrong;
  std::map<std::uint64_t, const attempt*> last_by_task;
  for (const auto& one : attempts) {
    if (one.is_given_up) continue;
    const attempt*& last = last_by_task[one.task];
    if (last != nullptr && last->end_us > one.start_us)
      wrong.push_back(name_of(one) + " started beside " + name_of(*last));
    last = &one;
  }
  return wrong;
}

std::vector<std::string> check_shares(const std::vector<attempt>& attempts, const std::vector<tenant>& tenants) {
  const auto turns = turns_of(attempts, tenants);
  std::int64_t longest_us = 0;
  for (const auto& one : turns) longest_us = std::max(longest_us, one.length_us);
  std::vector<std::string> wrong;
  for (const auto& ahead : tenants) {
    if (std::none_of(turns.begin(), turns.end(), [&](const turn& one) { return one.group == ahead.group; }))
      wrong.push_back(ahead.group + " never ran");
    for (const auto& behind : tenants) {
      if (auto period = find_unfair_period(turns, ahead, behind, longest_us); !period.empty())
        wrong.push_back(std::move(period));
    }
  }
  return wrong;
}

std::vector<std::string> check_firings(const std::string& schedule, std::vector<firing> firings,
                                       std::int64_t every_ms) {
  if (firings.empty()) return {schedule + " never fired"};
  std::sort(firings.begin(), firings.end(),
            [](const firing& left, const firing& right) { return left.unix_ms < right.unix_ms; });
  std::vector<std::string> wrong;
  std::int64_t next_ms = firings.front().unix_ms;
  for (const auto& one : firings) {
    if (one.unix_ms > next_ms) wrong.push_back(schedule + " neither fired nor skipped " + std::to_string(next_ms));
    if (one.unix_ms < next_ms) wrong.push_back(schedule + " reported " + std::to_string(one.unix_ms) + " twice");
    next_ms = std::max(next_ms, one.unix_ms + one.count * every_ms);
  }
  return wrong;
}

}  // namespace hive::test::judge
