#include "core/files/cache_warnings.hpp"

#include <algorithm>
#include <string>

#include "base/cache_warning.hpp"
#include "base/utf8.hpp"
#include "base/worker_features.hpp"
#include "core/expr/json.hpp"
#include "core/files/cache_key.hpp"
#include "core/records/record_reader.hpp"
#include "core/scope/fingerprints.hpp"
#include "core/state/plan_record.hpp"
#include "core/validation/text_rules.hpp"

namespace hive::core {
namespace {

constexpr int cache_warnings_max = 10;

bool has_room_for(v1::CacheWarning::Cause cause, const std::string& step, const cache_warnings& collected) {
  const auto is_same = [&](const v1::CacheWarning& one) { return one.cause() == cause && one.step_name() == step; };
  return collected.size() < cache_warnings_max && std::none_of(collected.begin(), collected.end(), is_same);
}

void add_new_warning(const v1::CacheWarning& warning, cache_warnings& collected) {
  if (has_room_for(warning.cause(), warning.step_name(), collected)) *collected.Add() = warning;
}

v1::CacheWarning make_warning(const context& on, task_id id, const v1::TaskStatus& status,
                              v1::CacheWarning::Cause cause, const std::string& wording, std::string_view detail) {
  v1::CacheWarning warning;
  warning.set_cause(cause);
  warning.set_step_name(require_plan_step(on, plan_id{status.plan_id()}, status.step_index()).name());
  const stored_text start = hive_text("step " + in_quotes(warning.step_name()) + " (" + to_string(id) + ")" + wording);
  set_message(warning, start.followed_by(": ", user_text(cut_text(detail, cache_warning_bytes_max))));
  return warning;
}

/// The line "LOCATION: WHY" that the result of hive.inputs has for the step's unverified input; empty if it has none.
std::string why_no_fingerprint(const context& on, const v1::TaskStatus& status) {
  const std::string start = '\n' + shown_location(status.cache().unverified_input()) + ": ";
  const v1::PlanStatus plan = views::read_plan_status(on.tables, status.plan_id()).value_or(v1::PlanStatus{});
  for (const v1::FingerprintList& list : plan.fingerprints().lists()) {
    const std::string text = load_result(on, task_id{list.task_id()}).value_or(v1::TaskResult{}).payload();
    const std::size_t at = text.find(start);
    if (at != std::string::npos) return as_utf8(text.substr(at + 1, text.find('\n', at + 1) - at - 1));
  }
  return {};
}

void add_own_warnings(const context& on, task_id id, const v1::TaskStatus& status, cache_warnings& collected) {
  const auto add = [&](v1::CacheWarning::Cause cause, const std::string& wording, std::string_view detail) {
    add_new_warning(make_warning(on, id, status, cause, wording, detail), collected);
  };
  const v1::CacheStatus& cache = status.cache();
  // The rule that has found such an input may have left a more exact warning.
  const auto is_explained = [&](v1::CacheWarning::Cause cause) {
    return std::ranges::count(status.cache_warnings(), cause, &v1::CacheWarning::cause) != 0;
  };
  if (!cache.warning().empty()) add(v1::CacheWarning::CAUSE_REPORTED, {}, cache.warning());
  // The worker of a reused step may be gone.
  if (cache.has_other_source() && views::read_worker(on.tables, status.worker_id()) &&
      may_ignore_withheld_variables(on, status)) {
    add(v1::CacheWarning::CAUSE_OTHER_CODE,
        " was not cached, because its worker may read values that the key leaves out. Upgrade the worker to release "
        "1.3.0. A C++ or HTTP worker must leave `withheld_variables` unread, and declare the feature 'guarded_steps'",
        {});
  } else if (cache.has_other_source()) {
    add(v1::CacheWarning::CAUSE_OTHER_CODE,
        " was not cached, because its worker did not report the code that the plan was submitted with. The plan may "
        "mix results of old and new code, so submit it again if the code was deployed meanwhile. If the function "
        "changes a global variable that it names, give its cache a `version`. See hivectl task explain " +
            to_string(id),
        {});
  }
  // The result of hive.inputs can be large, so an array does not read it for each of its items.
  const bool is_new =
      !cache.unverified_input().empty() && !is_explained(v1::CacheWarning::CAUSE_NO_FINGERPRINT) &&
      has_room_for(v1::CacheWarning::CAUSE_NO_FINGERPRINT,
                   require_plan_step(on, plan_id{status.plan_id()}, status.step_index()).name(), collected);
  if (is_new) {
    const std::string why = why_no_fingerprint(on, status);
    add(v1::CacheWarning::CAUSE_NO_FINGERPRINT,
        why.empty() ? " was not cached. Declare each whole URL that it reads, and follow the advice in "
                      "the log of hive.inputs, because an input has no fingerprint"
                    : " was not cached, because an input has no fingerprint",
        why.empty() ? shown_location(cache.unverified_input()) : why);
  }
  if (!cache.changed_input().empty() && !is_explained(v1::CacheWarning::CAUSE_CHANGED_INPUT)) {
    add(v1::CacheWarning::CAUSE_CHANGED_INPUT,
        " was not cached, because an input changed or could not be checked while the plan ran",
        shown_location(cache.changed_input()));
  }
  if (cache.has_changed_needs())
    add(v1::CacheWarning::CAUSE_CHANGED_INPUT, " was not cached, because a step that it needs was retried", {});
}

/// Keeps a function's result out of the cache if its worker cannot have checked a guarded input after the run.
void note_unchecked_input(const context& on, task_id id, v1::TaskStatus& status) {
  if (!status.lineage().has_inputs() || !is_key_reliable(status.cache())) return;
  if (require_spec_without_payload(on, id).type() == "process") return;
  const auto worker = views::read_worker(on.tables, status.worker_id());
  const bool checks_paths = worker && has_worker_feature(worker->spec(), worker_feature::path_checks);
  for (const external_input& input : inputs_of_stored_task(on.tables, id, status)) {
    if (checks_paths && !is_url(input.location)) continue;
    const std::string shown{cut_text(shown_location(input.location), on.state.limits.reason_text_bytes_max)};
    status.mutable_cache()->set_changed_input(shown);
    const std::string why =
        is_url(input.location)
            ? "a function's worker cannot check a URL; download it in a cached command, and pass the file"
            : "its worker does not check external paths; use a Python or TypeScript worker of release 1.4.0";
    return add_new_warning(make_warning(on, id, status, v1::CacheWarning::CAUSE_CHANGED_INPUT,
                                        " was not cached, because " + why + ". The input is", shown),
                           *status.mutable_cache_warnings());
  }
}

/// A step without a cache may change an external input, but that may also be an accident.
void note_uncached_warnings(const context& on, task_id id, v1::TaskStatus& status,
                            const v1::TaskReport::Completed& completed) {
  add_step_warning(on, id, status, v1::CacheWarning::CAUSE_REPORTED, completed.cache_warning());
  if (completed.content_type() != "application/vnd.hive.process-result+json" ||
      completed.result().find(changed_input_member) == std::string::npos)
    return;
  const expr::value input = expr::read_json_or_null(completed.result()).member(changed_input_member);
  if (!input.is_string()) return;
  add_step_warning(on, id, status, v1::CacheWarning::CAUSE_CHANGED_INPUT,
                   "an external input changed or could not be checked while the plan ran: " + input.as_string());
}

cache_warnings warnings_below(const context& on, const v1::TaskStatus& status) {
  if (status.is_array()) {
    const auto array = views::read_record<v1::Array>(on.tables, table::array, key{}.u64(status.array_id()));
    return array ? array->cache_warnings() : cache_warnings{};
  }
  const auto plan =
      status.has_sub_plan() ? views::read_plan_status(on.tables, status.sub_plan().plan_id()) : std::nullopt;
  return plan ? plan->cache_warnings() : cache_warnings{};
}

}  // namespace

bool may_ignore_withheld_variables(const context& on, const v1::TaskStatus& status) {
  if (status.cache().withheld_variables().empty()) return false;
  const auto worker = views::read_worker(on.tables, status.worker_id());
  return !worker || !has_worker_feature(worker->spec(), worker_feature::guarded_steps);
}

void add_step_warning(const context& on, task_id id, v1::TaskStatus& status, v1::CacheWarning::Cause cause,
                      std::string_view text) {
  if (text.empty() || status.plan_id() == 0) return;
  add_new_warning(make_warning(on, id, status, cause, {}, text), *status.mutable_cache_warnings());
}

void note_unlisted_inputs(const context& on, task_id id, v1::TaskStatus& status) {
  status.mutable_cache()->set_unverified_input("the inputs of earlier steps, which are too many to check");
  add_step_warning(on, id, status, v1::CacheWarning::CAUSE_NO_FINGERPRINT,
                   "the result is not cached, because too many external inputs or steps come before it to check them "
                   "while it runs. Declare a folder instead of its files, or split the plan");
}

void note_reported_warnings(const context& on, task_id id, v1::TaskStatus& status,
                            const v1::TaskReport::Completed& completed) {
  if (!status.has_cache()) note_uncached_warnings(on, id, status, completed);
  if (!status.has_cache()) return;
  v1::CacheStatus& cache = *status.mutable_cache();
  cache.set_warning(std::string{cut_text(completed.cache_warning(), cache_warning_bytes_max)});
  cache.set_changed_input(std::string{cut_text(completed.changed_input(), on.state.limits.reason_text_bytes_max)});
  note_unchecked_input(on, id, status);
}

void collect_cache_warnings(const context& on, task_id id, const v1::TaskStatus& status, cache_warnings& collected) {
  // After an internal error, reading the task's rows may be what failed.
  if (status.reason() == v1::REASON_INTERNAL_ERROR) return;
  if (status.state() == v1::TASK_STATE_COMPLETED) add_own_warnings(on, id, status, collected);
  for (const v1::CacheWarning& warning : warnings_below(on, status)) add_new_warning(warning, collected);
  for (const v1::CacheWarning& warning : status.cache_warnings()) add_new_warning(warning, collected);
}

}  // namespace hive::core
