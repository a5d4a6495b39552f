#pragma once

#include <cstddef>
#include <cstdint>
#include <functional>
#include <limits>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include "base/resources.hpp"
#include "core/tables/table.hpp"
#include "core/validation/limits.hpp"
#include "hive/v1/command.pb.h"

namespace hive::core {

/// Finds the requests that no known worker can hold, for the responses to whatever submits them. Workers that have
/// ended count too, because those that are started on demand may all be gone now. Amounts that are templates are taken
/// to fit. Reads no table for a task or plan without requests and sub-plans.
class request_warnings {
 public:
  using worker_test = std::function<bool(const v1::Worker&, const resource_book&)>;
  /// Whether any of some workers passes the test.
  using worker_search = std::function<bool(const worker_test&)>;

  explicit request_warnings(const table_reader& tables) : tables_(tables) {}
  /// Looks at the workers that the caller has in memory, and reads only the newest `workers_max` records.
  request_warnings(const table_reader& tables, worker_search in_memory, std::size_t workers_max)
      : tables_(tables), in_memory_(std::move(in_memory)), workers_max_(workers_max) {}

  /// The warning for a task that has failed `failures` times; empty if there is none. With `is_placed_later`, its type
  /// or queue may still change, so only the pools of workers count.
  std::string of_task(const v1::TaskSpec& spec, std::uint32_t failures = 0, bool is_placed_later = false);

  /// The warnings for the steps of a plan and of its sub-plans: one for each request, and at most ten. After five
  /// million comparisons of a request with a worker, the remaining steps are not checked. The first step whose memory
  /// request would not be enforced gets a warning too.
  template <class Steps>
  std::vector<std::string> of_plan(const v1::BeginPlan& begin, const Steps& steps, const core_limits& limits) {
    for (const v1::PlannedStep& step : steps) check_step(step, {});
    return with_sub_plans(begin, limits);
  }
  /// The same for a stored definition. Version 0 is the newest.
  std::vector<std::string> of_definition(const std::string& name, std::uint32_t version, const core_limits& limits);
  /// The first of those warnings that is about a step which no worker can hold; empty if there is none.
  [[nodiscard]] const std::string& first_unheld_step() const { return first_unheld_step_; }

 private:
  struct known_worker {
    v1::Worker record;
    resource_book book;
  };

  /// `place` names the step's sub-plan; it is empty in the outermost plan.
  void check_step(const v1::PlannedStep& step, const std::string& place);
  std::vector<std::string> with_sub_plans(const v1::BeginPlan& begin, const core_limits& limits);
  /// Whether the task asks for memory, and all known workers that could run it say that they do not limit memory.
  bool is_memory_unenforced(const v1::TaskSpec& spec, bool is_placed_later);
  /// False if there are no further workers to look at.
  bool read_more_workers();

  const table_reader& tables_;
  worker_search in_memory_;
  std::size_t workers_max_ = std::numeric_limits<std::size_t>::max();
  std::size_t comparisons_ = 0;
  std::size_t workers_wanted_ = 0;
  std::vector<known_worker> workers_;  // the newest first
  std::set<std::string> checked_;      // requests and places that took many comparisons
  std::set<std::string> warned_;
  std::vector<std::string> lines_;
  std::string first_unheld_step_;
};

/// Names the first of these limits that is not set, and so restricts nothing. Empty if there is none.
std::string warn_of_unset_limits(const table_reader& tables,
                                 const google::protobuf::RepeatedPtrField<v1::LimitUse>& uses);

/// Appends the warnings of request_warnings::of_plan() to those of a response.
template <class Steps>
void add_request_warnings(const table_reader& tables, const v1::BeginPlan& begin, const Steps& steps,
                          const core_limits& limits, google::protobuf::RepeatedPtrField<std::string>& warnings) {
  for (std::string& line : request_warnings{tables}.of_plan(begin, steps, limits)) warnings.Add(std::move(line));
}

}  // namespace hive::core
