#include "apps/executor/resources/slurm.hpp"

#include <sys/resource.h>

#include <algorithm>
#include <string_view>

#include "base/environment.hpp"
#include "base/text.hpp"

namespace hive::executor {
namespace {

std::uint64_t slurm_number(const char* variable) {
  return parse_number<std::uint32_t>(variable_text(variable)).value_or(0);
}

/// Slurm sets this limit, which Linux ignores, to a step's memory. A job that srun creates has no variable for it.
std::uint64_t resident_limit_mebibytes() {
  rlimit limit{};
  return ::getrlimit(RLIMIT_RSS, &limit) != 0 || limit.rlim_max == RLIM_INFINITY ? 0 : limit.rlim_max >> 20U;
}

/// Slurm writes "2(x3),1" for two tasks on each of three nodes, and one on the fourth. A batch script counts as one.
std::uint64_t slurm_tasks_on_node() {
  constexpr std::string_view repeat_mark = "(x";
  std::uint64_t node = slurm_number("SLURM_NODEID");
  for (const std::string_view part : split(variable_text("SLURM_STEP_TASKS_PER_NODE"), ',')) {
    const std::size_t mark = part.find(repeat_mark);
    const std::uint64_t nodes =
        mark == std::string_view::npos ? 1 : parse_leading_number(part.substr(mark + repeat_mark.size()));
    if (node < nodes) return std::max<std::uint64_t>(1, parse_leading_number(part));
    node -= nodes;
  }
  return 1;
}

}  // namespace

std::optional<slurm_allocation> find_slurm_allocation() {
  constexpr std::uint64_t mebibytes_max = 1ULL << 40U;
  const std::uint64_t cpus = slurm_number("SLURM_CPUS_ON_NODE");
  if (variable_text("SLURM_JOB_ID").empty() || cpus == 0) return std::nullopt;
  const std::uint64_t gpus = slurm_number("SLURM_GPUS_ON_NODE");
  // A job inherits the variables of the job that submitted it, so several can be set.
  std::uint64_t mebibytes = mebibytes_max;
  for (const std::uint64_t limit : {slurm_number("SLURM_MEM_PER_NODE"), slurm_number("SLURM_MEM_PER_CPU") * cpus,
                                    slurm_number("SLURM_MEM_PER_GPU") * gpus, resident_limit_mebibytes()}) {
    if (limit != 0) mebibytes = std::min(mebibytes, limit);
  }
  const std::uint64_t tasks = slurm_tasks_on_node();
  const std::string_view of_step = variable_text("SLURM_STEP_GPUS");
  return slurm_allocation{std::max<std::uint64_t>(1, cpus / tasks),
                          mebibytes == mebibytes_max ? 0 : (mebibytes << 20U) / tasks, gpus,
                          std::string{of_step.empty() ? variable_text("SLURM_JOB_GPUS") : of_step}};
}

}  // namespace hive::executor
