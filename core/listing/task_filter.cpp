#include "core/listing/task_filter.hpp"

#include <algorithm>

#include "core/listing/task_view.hpp"
#include "core/records/journal_use.hpp"
#include "core/records/limit_table.hpp"
#include "core/records/record_reader.hpp"
#include "core/validation/annotation_rules.hpp"
#include "core/validation/text_rules.hpp"
#include "core/validation/worker_versions.hpp"

namespace hive::core::views {
namespace {

constexpr int filter_labels_max = 32;
constexpr int filter_reasons_max = 16;
constexpr std::size_t filter_key_bytes_max = 128;

bool has_all_labels(const google::protobuf::RepeatedPtrField<v1::Label>& labels,
                    const google::protobuf::RepeatedPtrField<v1::Label>& wanted) {
  return std::all_of(wanted.begin(), wanted.end(), [&](const v1::Label& one) {
    return std::any_of(labels.begin(), labels.end(), [&](const v1::Label& label) {
      if (one.key().empty()) return contains_text(label.value(), one.value());
      return label.key() == one.key() && label.value() == one.value();
    });
  });
}

result<void> check_attempt_filters(const v1::ListTasksRequest& request) {
  if (request.reasons_size() > filter_reasons_max) {
    return invalid("reasons", "at most " + std::to_string(filter_reasons_max) + " entries, got " +
                                  std::to_string(request.reasons_size()));
  }
  for (int i = 0; i < request.reasons_size(); ++i) {
    if (v1::Reason_IsValid(request.reasons(i)) && request.reasons(i) != v1::REASON_UNSPECIFIED) continue;
    return invalid_field("reasons" + index_path(i), std::to_string(request.reasons(i)) + " is not a reason");
  }
  if (auto checked = check_version(request.ran_on_version(), "ran_on_version"); !checked) return checked;
  return check_wanted_text(request.error_contains(), "error_contains");
}

bool has_run_on(const v1::TaskStatus& status, const std::string& version) {
  return status.worker_version() == version ||
         std::ranges::any_of(status.past_attempts(),
                             [&](const v1::PastAttempt& past) { return past.worker_version() == version; });
}

bool passes_attempt_filters(const v1::ListTasksRequest& request, const v1::TaskStatus& status) {
  const auto applies = [&](int reason) {
    return reason == status.reason() || (reason == v1::REASON_RETRY_BACKOFF && status.is_retrying());
  };
  if (!request.reasons().empty() && std::ranges::none_of(request.reasons(), applies)) return false;
  if (status.failures() + (status.has_failed_try() ? 1U : 0U) < request.min_failures()) return false;
  if (!request.ran_on_version().empty() && !has_run_on(status, request.ran_on_version())) return false;
  return request.error_contains().empty() || has_error_text(status, request.error_contains());
}

/// Among the failures, a task that goes on after a loss or a failed attempt counts as finished at that time.
std::int64_t filtered_finish_time(const v1::ListTasksRequest& request, const v1::TaskStatus& status) {
  const bool is_of_failures = !request.error_group().empty() || request.with_error_groups();
  const auto failure = is_of_failures ? listed_failure_of(status, request.with_retried()) : std::nullopt;
  const bool went_on = failure && (failure->retried != nullptr || status.finished_unix_ms() == 0);
  return went_on ? failure->unix_ms : status.finished_unix_ms();
}

}  // namespace

result<void> check_filter(const v1::ListTasksRequest& request, bool allows_label_search) {
  for (int i = 0; i < request.states_size(); ++i) {
    if (v1::TaskState_IsValid(request.states(i)) && request.states(i) != v1::TASK_STATE_UNSPECIFIED) continue;
    return error{errc::invalid_argument, std::to_string(request.states(i)) + " is not a task state",
                 "states[" + std::to_string(i) + "]"};
  }
  if (request.labels_size() > filter_labels_max) {
    return error{errc::invalid_argument,
                 "a filter has at most " + std::to_string(filter_labels_max) + " labels, but this one has " +
                     std::to_string(request.labels_size()),
                 "labels"};
  }
  for (int i = 0; i < request.labels_size(); ++i) {
    const v1::Label& label = request.labels(i);
    if (!label.key().empty()) continue;
    if (!allows_label_search || label.value().empty())
      return error{errc::invalid_argument, "a label needs a key", "labels[" + std::to_string(i) + "].key"};
    if (auto checked = check_wanted_text(label.value(), "label_contains"); !checked) return checked;
  }
  if (!request.error_group().empty() && !is_error_group(request.error_group()))
    return error{errc::invalid_argument, "is not the id of an error group: '" + request.error_group() + "'",
                 "error_group"};
  if (auto checked = check_version(request.version(), "version"); !checked) return checked;
  if (auto checked = check_attempt_filters(request); !checked) return checked;
  if (auto checked = check_text(request.unique_key(), filter_key_bytes_max, "unique_key"); !checked) return checked;
  if (auto checked = check_text(request.idempotency_key(), filter_key_bytes_max, "idempotency_key"); !checked)
    return checked;
  if (auto checked = check_text(request.stage(), stage_bytes_max, "stage"); !checked) return checked;
  if (auto checked = check_annotations(request.annotations(), "annotations"); !checked) return checked;
  return check_wanted_text(request.title_contains(), "title_contains");
}

task_filter::task_filter(const table_reader& tables, const v1::ListTasksRequest& request, std::int64_t began_unix_ms)
    : tables_(tables), request_(request), life_(request, began_unix_ms), errors_(tables) {
  for (const auto state : request.states()) states_.insert(state);
}

std::vector<v1::TaskState> task_filter::states() const {
  std::vector<v1::TaskState> list;
  for (const auto state : states_) list.push_back(static_cast<v1::TaskState>(state));
  return list;
}

bool task_filter::is_wanted_signature(std::uint32_t id) {
  if (request_.type().empty() && request_.queue().empty()) return true;
  const auto known = is_signature_wanted_.find(id);
  if (known != is_signature_wanted_.end()) return known->second;
  const auto signature = read_signature(tables_, id);
  const bool is_type = signature && (request_.type().empty() || signature->type() == request_.type());
  const bool is_queue =
      signature && (request_.queue().empty() || queue_row(signature->queue()) == queue_row(request_.queue()));
  return is_signature_wanted_[id] = is_type && is_queue;
}

bool task_filter::passes_in_any_state(std::uint64_t id, const v1::TaskStatus& status) {
  if (request_.worker_id() != 0 && status.worker_id() != request_.worker_id()) return false;
  if (request_.parent_task_id() != 0 && status.parent().task_id() != request_.parent_task_id()) return false;
  if (request_.waits_for_approval() && status.reason() != v1::REASON_WAITS_FOR_APPROVAL &&
      (status.journal().open_approvals() == 0 || is_final_state(status.state())))
    return false;
  if (!request_.version().empty() && status.run().version() != request_.version()) return false;
  if (request_.is_parked() && !status.journal().has_parking()) return false;
  if (request_.has_journal() && !has_used_journal(tables_, id, status)) return false;
  const std::int64_t finished_unix_ms = filtered_finish_time(request_, status);
  if (!life_.created.has(status.created_unix_ms()) || !life_.finished.has(finished_unix_ms)) return false;
  if (!request_.stage().empty() && status.stage() != request_.stage()) return false;
  if (!has_all_labels(status.annotations(), request_.annotations())) return false;
  if (!is_wanted_signature(status.signature_id())) return false;
  if (scope_ && !scope_->has_task(id, status)) return false;
  if (!request_.error_group().empty() && errors_.group_of(status, request_.with_retried()) != request_.error_group())
    return false;
  return passes_attempt_filters(request_, status) && is_visible(id, status);
}

bool task_filter::passes(std::uint64_t id, const v1::TaskStatus& status, const v1::TaskSpec& spec) const {
  if (!has_all_labels(spec.labels(), request_.labels())) return false;
  if (contains_text(spec.title(), request_.title_contains())) return true;
  if (status.plan_id() == 0 && !is_item(status)) return false;
  v1::Task task;
  describe_part(tables_, id, status, task);
  if (contains_text(task.item_name(), request_.title_contains())) return true;
  const std::string& name = task.step_name().empty() ? spec.title() : task.step_name();
  return contains_text(is_item(status) ? name + " " + task.item() : name, request_.title_contains());
}

bool task_filter::is_visible(std::uint64_t id, const v1::TaskStatus& status) {
  if (status.plan_id() == 0) return is_visible_task(tables_, id, status);
  const auto known = is_visible_plan_.find(status.plan_id());
  if (known != is_visible_plan_.end()) return known->second;
  return is_visible_plan_[status.plan_id()] = is_visible_task(tables_, id, status);
}

}  // namespace hive::core::views
