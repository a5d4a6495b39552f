#include "core/validation/worker_versions.hpp"

#include <algorithm>
#include <set>
#include <string_view>

#include "core/validation/text_rules.hpp"

namespace hive::core {

result<void> check_version(const std::string& version, const std::string& field) {
  if (version.empty()) return {};
  if (auto checked = check_name(version, worker_version_bytes_max, field); !checked) return checked;
  if (version.find('/') == std::string::npos && version != "." && version != "..") return {};
  return invalid(field, "cannot contain '/' or be '.' or '..', because it is used in URLs");
}

result<void> check_worker_code(const v1::WorkerSpec& spec, const core_limits& limits) {
  constexpr int workflows_max = 256;
  constexpr std::uint32_t level_min = 21;
  if (auto checked = check_version(spec.version(), "spec.version"); !checked) return checked;
  if (spec.workflows().empty()) return {};
  if (spec.workflows_size() > workflows_max)
    return invalid("spec.workflows", "has more than " + std::to_string(workflows_max) + " entries");
  if (spec.journal_level() < level_min)
    return invalid("spec.journal_level", "must be at least " + std::to_string(level_min) + " if there are workflows");
  std::set<std::string_view> seen;
  for (int i = 0; i < spec.workflows_size(); ++i) {
    const std::string& type = spec.workflows(i).type();
    const std::string field = "spec.workflows[" + std::to_string(i) + "].type";
    if (auto checked = check_name(type, limits.name_bytes_max, field); !checked) return checked;
    if (!seen.insert(type).second) return invalid(field, in_quotes(type) + " occurs twice");
    if (!spec.task_types().empty() && std::ranges::find(spec.task_types(), type) == spec.task_types().end())
      return invalid(field, in_quotes(type) + " is not among the worker's task_types");
  }
  return {};
}

}  // namespace hive::core
