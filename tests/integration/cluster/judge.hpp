#pragma once

#include <cstdint>
#include <istream>
#include <map>
#include <string>
#include <vector>

/// Judges a run from what the workers recorded themselves, without trusting the node's own counters. All times are
/// microseconds on the machine's steady clock, except those of schedules. Each check returns one line per violation.
namespace hive::test::judge {

struct attempt {
  std::uint64_t task = 0;
  std::uint32_t number = 0;
  std::string group;  // the limit key, unique key, schedule or tenant that it counts for
  std::int64_t start_us = 0;
  std::int64_t end_us = 0;
  bool is_given_up = false;  // the node stopped waiting for it, and may have started another task in its place
};

/// Reads lines of the form "start|end TASK ATTEMPT GROUP PID TIME", and returns the attempts in order of their start.
/// An attempt without an end lasts until its process was killed, or until `now_us` if it was not.
std::vector<attempt> read_record(std::istream& lines, const std::map<int, std::int64_t>& killed_us_by_pid,
                                 std::int64_t now_us);

/// At most `running_max` attempts of `group` ran at once. Attempts that were given up do not count.
std::vector<std::string> check_concurrency(const std::vector<attempt>& attempts, const std::string& group,
                                           std::size_t running_max);

/// No two attempts of one task ran at once, unless the earlier one was given up.
std::vector<std::string> check_retries(const std::vector<attempt>& attempts);

/// Reads lines of the form "ran|got TASK ATTEMPT STEP VALUE". Once a function has got a step's value, it always gets
/// that value, and the step does not run again. An older attempt may still run it, because it cannot know that it is
/// over.
std::vector<std::string> check_steps(std::istream& lines);

struct resource_verdict {
  std::vector<std::string> wrong;
  std::size_t granted = 0;               // attempts that had a share
  std::size_t overlaps_of_given_up = 0;  // starts that overbook only if attempts that were given up count
};

/// Reads lines of the form "TASK ATTEMPT PID POOL AMOUNT [ITEM...]". No worker process ever ran attempts that held more
/// than `sizes` says of a pool, or of an item such as "gpus[0]". Attempts that were given up are counted apart.
resource_verdict check_resources(const std::vector<attempt>& attempts, std::istream& shares,
                                 const std::map<std::string, double>& sizes);

struct tenant {
  std::string group;
  std::int64_t weight = 1;
  std::int64_t busy_since_us = 0;  // it has had waiting tasks ever since
};

/// Tenants that share one slot got time in proportion to their weights, over every period in which both were busy.
/// A turn lasts from its start to the next one. The tolerance is twice the longest turn, plus a tenth of the period.
/// An outage at the end of a turn counts only towards the longest turn.
std::vector<std::string> check_shares(const std::vector<attempt>& attempts, const std::vector<tenant>& tenants);

/// A time that fired, or `count` consecutive times that were skipped.
struct firing {
  std::int64_t unix_ms = 0;
  std::int64_t count = 1;
};

/// Every time of an interval schedule between the first and the last was reported exactly once.
std::vector<std::string> check_firings(const std::string& schedule, std::vector<firing> firings, std::int64_t every_ms);

}  // namespace hive::test::judge
