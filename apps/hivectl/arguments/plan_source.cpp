#include "apps/hivectl/arguments/plan_source.hpp"

#include <iostream>
#include <utility>

#include "apps/hivectl/files/script_variables.hpp"
#include "apps/hivectl/output/advice.hpp"
#include "apps/hivectl/output/terminal_text.hpp"
#include "plan_files/argo.hpp"
#include "plan_files/plan_files.hpp"
#include "plan_files/plan_warnings.hpp"

namespace hive::hivectl {
namespace {

result<packed_plan> read_argo_source(const std::string& path, const source_options& options,
                                     std::vector<v1::Limit>& locks, v1::ScheduleSpec* schedule) {
  std::vector<std::string> left_out;
  std::vector<std::string> notices;
  auto plan = plan_files::read_argo_file(path, {options.is_partial, &left_out, &notices, &locks, schedule});
  for (const std::string& line : notices) std::cerr << one_line(line) << "\n";
  for (const std::string& line : left_out) std::cerr << "left out: " << one_line(line) << "\n";
  return plan;
}

}  // namespace

void add_source_options(CLI::App& command, source_options& options) {
  auto* from = command
                   .add_option("--from", options.from,
                               "File format: hive (YAML or JSON), argo (a Workflow) or wfformat (WfFormat 1.4 to 1.6)")
                   ->check(CLI::IsMember({"hive", "argo", "wfformat"}));
  command.add_flag("--partial", options.is_partial, "With --from argo: skip unsupported features and list them")
      ->needs(from);
  command
      .add_option("--time-scale", options.time_scale,
                  "With --from wfformat: multiply each step's recorded run time by this factor (default 1)")
      ->needs(from);
}

result<plan_source> read_plan_source(const std::string& path, const source_options& options, local_files& files,
                                     v1::ScheduleSpec* schedule) {
  std::vector<v1::Limit> locks;
  auto plan = options.from == "argo"       ? read_argo_source(path, options, locks, schedule)
              : options.from == "wfformat" ? plan_files::read_wfformat_file(path, {options.time_scale})
                                           : plan_files::read_plan_file(path, files.finder());
  if (!plan) return plan.failure();
  for (std::string& line : find_unkeyed_variables(*plan, files)) plan->warnings().push_back(std::move(line));
  return plan_source{*std::move(plan), std::move(locks)};
}

std::vector<std::string> print_plan_warnings(const packed_plan& plan, const source_options& options) {
  if (options.from == "wfformat") return {};
  auto lines = options.from == "hive" ? plan_files::find_warnings(plan) : plan_files::find_result_warnings(plan);
  print_warnings(lines, plan.advice());
  return lines;
}

result<void> provide_locks(client& connection, const std::vector<v1::Limit>& locks) {
  for (const v1::Limit& lock : locks) {
    v1::GetLimitRequest request;
    request.set_name(lock.name());
    request.set_limit(1);
    const auto known = connection.get_limit(request);
    if (known && known->limit().is_set()) continue;
    // Without its limit, the lock would silently let everything run.
    if (!known && known.failure().code == errc::permission_denied)
      return error{errc::permission_denied,
                   "cannot check that the workflow's lock " + lock.name() + " has a limit: " + known.failure().message,
                   {}};
    if (!known && known.failure().code != errc::not_found) return known.failure();
    const std::string advice =
        "the workflow's lock needs a limit: run hivectl limit set " + lock.name() + " --max-running ";
    if (lock.max_running() == 0) return error{errc::failed_precondition, advice + "N", {}};
    const auto set = connection.set_limit(lock);
    if (!set) return error{set.failure().code, advice + "1 (" + set.failure().message + ")", {}};
  }
  return {};
}

}  // namespace hive::hivectl
