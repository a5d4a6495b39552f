#pragma once

#include <algorithm>
#include <set>
#include <string>

#include "core/rerun/stored_plan.hpp"
#include "core/validation/text_rules.hpp"

/// A source hash can end in "+NEEDS", a digest of the uncached functions before its step. The digest does not say which
/// of them was edited, so a rerun may reuse the work of the old code. What a later step makes of that work must not be
/// cached under the key of the new code.
namespace hive::core {

/// Empty if the step has no such digest.
inline std::string needs_digest_of(const v1::PlannedStep& planned) {
  const std::string& hash = planned.task().cache().source_hash();
  return hash.substr(std::min(hash.find('+'), hash.size()));
}

inline std::set<std::string> needs_digests_of(const plan_draft& plan) {
  std::set<std::string> digests;
  for (const v1::PlannedStep& planned : plan.steps) digests.insert(needs_digest_of(planned));
  for (const v1::PreparedPlan& inner : plan.begin.documents().plans()) {
    for (const v1::PlannedStep& planned : inner.steps()) digests.insert(needs_digest_of(planned));
  }
  return digests;
}

inline bool reuses_uncached_function(const v1::PlannedStep& planned) {
  const v1::PlanStep& step = planned.step();
  const bool may_be_function = step.sub_plan() != 0 || (!step.needs_no_worker() && planned.task().type() != "process");
  return step.has_reuse() && may_be_function && !step.is_cached() && planned.task().outputs().empty();
}

/// Appends "@PLAN" to each new digest, so that no freshly submitted plan has the same key. Call this once the reused
/// steps are chosen. Returns a warning, or nothing if no edited function can have been reused.
inline std::string separate_keys_after_edits(const stored_plan& earlier, plan_draft& next) {
  const bool may_be_stale = std::ranges::any_of(next.steps, reuses_uncached_function);
  const std::set<std::string> known = needs_digests_of(earlier.draft);
  std::string first;
  const auto separate = [&](v1::PlannedStep& planned) {
    const std::string digest = needs_digest_of(planned);
    const std::size_t mark = digest.find('@');
    if (digest.empty() || planned.step().has_reuse() || (mark == std::string::npos && known.contains(digest))) return;
    std::string& hash = *planned.mutable_task()->mutable_cache()->mutable_source_hash();
    if (mark != std::string::npos) hash.resize(hash.size() - digest.size() + mark);
    if (!may_be_stale) return;
    hash += "@" + std::to_string(earlier.id.value);
    if (first.empty()) first = planned.step().name();
  };
  for (v1::PlannedStep& planned : next.steps) separate(planned);
  for (int i = 0; i < next.begin.documents().plans_size(); ++i) {
    for (auto& planned : *next.begin.mutable_documents()->mutable_plans(i)->mutable_steps()) separate(planned);
  }
  if (first.empty()) return {};
  return "the uncached functions before step " + in_quotes(first) +
         " have changed, but the rerun cannot tell which of them, and may reuse its old result; submit a new plan to "
         "run them all";
}

}  // namespace hive::core
