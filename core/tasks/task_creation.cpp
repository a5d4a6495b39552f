#include "core/tasks/task_creation.hpp"

#include <algorithm>

#include "core/admission/signature_budget.hpp"
#include "core/admission/wakings.hpp"
#include "core/admission/worker_matching.hpp"
#include "core/runs/seeds.hpp"
#include "core/tasks/annotations.hpp"
#include "core/tasks/array_task.hpp"
#include "core/tasks/idempotency.hpp"
#include "core/tasks/task_rows.hpp"
#include "core/tasks/task_transitions.hpp"
#include "core/tasks/uniqueness.hpp"
#include "core/validation/fan_out_rules.hpp"
#include "core/validation/retention_check.hpp"
#include "core/validation/text_rules.hpp"

namespace hive::core {
namespace {

std::optional<error> check_name_length(std::string_view name, std::uint32_t bytes_max, const field_path& field) {
  if (name.empty()) return invalid_field(field, "must not be empty");
  if (name.size() > bytes_max) return invalid_field(field, "is longer than " + std::to_string(bytes_max) + " bytes");
  return std::nullopt;
}

template <class List, class KeyOf, class CheckEntry>
std::optional<error> check_sorted(const List& list, std::uint32_t count_max, const field_path& field, KeyOf key_of,
                                  CheckEntry check_entry) {
  if (static_cast<std::uint64_t>(list.size()) > count_max) {
    return invalid_field(field, "has more than " + std::to_string(count_max) + " entries");
  }
  for (int i = 0; i < list.size(); ++i) {
    const std::string at = field + "[" + std::to_string(i) + "]";
    if (auto failure = check_entry(list[i], at)) return failure;
    if (i > 0 && !(key_of(list[i - 1]) < key_of(list[i]))) return invalid_field(at, "is not sorted or occurs twice");
  }
  return std::nullopt;
}

std::optional<error> check_labels(const google::protobuf::RepeatedPtrField<v1::Label>& labels,
                                  const core_limits& limits, const field_path& field) {
  return check_sorted(
      labels, limits.labels_max, field, [](const v1::Label& label) -> const std::string& { return label.key(); },
      [&](const v1::Label& label, const std::string& at) -> std::optional<error> {
        if (auto failure = check_name_length(label.key(), limits.name_bytes_max, at + ".key")) return failure;
        if (label.value().size() > limits.label_value_bytes_max) {
          return invalid_field(at + ".value",
                               "is longer than " + std::to_string(limits.label_value_bytes_max) + " bytes");
        }
        return std::nullopt;
      });
}

std::optional<error> check_times(const v1::TaskSpec& spec, const field_path& path) {
  if (spec.delay_ms() < 0) return invalid_field(path + "delay_ms", "is negative");
  if (spec.not_before_unix_ms() < 0) return invalid_field(path + "not_before_unix_ms", "is negative");
  if (spec.timeouts().queue_ms() < 0) return invalid_field(path + "timeouts.queue_ms", "is negative");
  if (spec.timeouts().run_ms() < 0) return invalid_field(path + "timeouts.run_ms", "is negative");
  if (spec.timeouts().total_ms() < 0) return invalid_field(path + "timeouts.total_ms", "is negative");
  return std::nullopt;
}

}  // namespace

std::optional<error> check_retry(const v1::RetryPolicy& retry, const core_limits& limits, const field_path& path) {
  constexpr std::uint32_t permille = 1000;
  constexpr std::uint32_t multiplier_permille_max = 100'000;
  if (retry.max_attempts() > limits.attempts_max) {
    return invalid_field(path + "max_attempts", "is more than " + std::to_string(limits.attempts_max));
  }
  if (retry.backoff_initial_ms() < 0) return invalid_field(path + "backoff_initial_ms", "is negative");
  if (retry.backoff_max_ms() < 0) return invalid_field(path + "backoff_max_ms", "is negative");
  const std::uint32_t multiplier = retry.backoff_multiplier_permille();
  if (multiplier != 0 && (multiplier < permille || multiplier > multiplier_permille_max)) {
    return invalid_field(path + "backoff_multiplier_permille", "must be 1000 to 100000");
  }
  if (retry.jitter_permille() > permille) return invalid_field(path + "jitter_permille", "is more than 1000");
  return std::nullopt;
}

std::optional<error> check_spec(const core_limits& limits, const v1::TaskSpec& spec, const field_path& path) {
  const auto too_long = [](std::size_t size, std::uint64_t bytes_max) { return size > bytes_max; };
  if (auto failure = check_name_length(spec.type(), limits.name_bytes_max, path + "type")) return failure;
  if (too_long(spec.title().size(), limits.title_bytes_max)) {
    return invalid_field(path + "title", "is longer than " + std::to_string(limits.title_bytes_max) + " bytes");
  }
  if (too_long(spec.payload().size(), limits.payload_bytes_max)) {
    return invalid_field(path + "payload", "is longer than " + std::to_string(limits.payload_bytes_max) + " bytes");
  }
  if (too_long(spec.content_type().size(), limits.name_bytes_max)) {
    return invalid_field(path + "content_type", "is longer than " + std::to_string(limits.name_bytes_max) + " bytes");
  }
  if (too_long(spec.idempotency_key().size(), limits.name_bytes_max)) {
    return invalid_field(path + "idempotency_key",
                         "is longer than " + std::to_string(limits.name_bytes_max) + " bytes");
  }
  if (auto failure = check_sorted(
          spec.required_capabilities(), limits.capabilities_max, path + "required_capabilities",
          [](const std::string& name) -> const std::string& { return name; },
          [&](const std::string& name, const std::string& at) {
            return check_name_length(name, limits.name_bytes_max, at);
          })) {
    return failure;
  }
  if (auto failure = check_labels(spec.labels(), limits, path + "labels")) return failure;
  if (auto failure = check_labels(spec.worker_selector(), limits, path + "worker_selector")) return failure;
  if (auto failure = check_retry(spec.retry(), limits, path + "retry.")) return failure;
  if (auto checked = check_retention(spec.retention(), path); !checked) return checked.failure();
  return check_times(spec, path);
}

std::optional<error> check_items(const context& on, const v1::TaskSpec& spec, const field_path& path) {
  if (!spec.has_fan_out()) return std::nullopt;
  const std::uint64_t bytes_max = on.state.limits.payload_bytes_max;
  if (auto failure = check_fan_out(spec.fan_out(), bytes_max, path + "fan_out.")) return failure;
  if (spec.timeouts().queue_ms() == 0) return std::nullopt;
  return invalid_field(path + "timeouts.queue_ms", "an array cannot have a queue timeout");
}

namespace {

/// What the spec asks of a worker; counts one more task that does.
std::uint32_t add_signature(context& on, const v1::TaskSpec& spec) {
  machine_state& state = on.state;
  bool is_new = false;
  const std::uint32_t signature =
      state.signatures.intern(spec, state.limits.signatures_max, state.counters, on.tables, is_new);
  state.signatures.count_task(signature, 1, state.counters);
  if (is_new) {
    state.meta.next_signature = state.signatures.size() + 1ULL;
    for (auto& [id, worker] : state.workers) match_signature(state, worker, signature);
  }
  return signature;
}

}  // namespace

std::optional<error> change_signature(context& on, v1::TaskStatus& status, const v1::TaskSpec& spec) {
  if (auto failure = check_changed_signature(on, status, spec))
    return error{failure->code, failure->message, "requires"};
  const std::uint32_t signature = add_signature(on, spec);
  if (needs_charge(on, signature)) charge_signature(on, asker_of_task(on, status));
  on.state.signatures.count_task(status.signature_id(), -1, on.state.counters);
  status.set_signature_id(signature);
  if (status.state() == v1::TASK_STATE_QUEUED && (status.has_journal() || status.has_run())) sign_for_queue(on, status);
  return std::nullopt;
}

v1::TaskStatus new_status(context& on, const v1::TaskSpec& spec) {
  v1::TaskStatus status;
  status.set_signature_id(add_signature(on, spec));
  status.set_priority(spec.priority());
  status.set_created_unix_ms(on.now);
  set_seed(status, new_seed(on, spec));
  status.set_updated_unix_ms(on.now);
  status.set_stage(spec.stage());
  *status.mutable_annotations() = spec.annotations();
  sort_annotations(*status.mutable_annotations());
  const std::int64_t delayed_until = spec.delay_ms() > 0 ? due_after(on.now, spec.delay_ms()) : 0;
  status.set_not_before_unix_ms(std::max(spec.not_before_unix_ms(), delayed_until));
  status.set_plan_id(spec.plan_id());
  if (spec.plan_id() == 0) status.set_created_by(std::string{on.by});  // of a step its plan tells
  status.set_step_index(spec.step_index());
  if (on.family != nullptr) *status.mutable_family() = *on.family;
  if (spec.has_made_for() && spec.plan_id() == 0) {  // a step ends with its plan
    status.set_schedule_id(spec.made_for().schedule_id());
    status.set_fire_unix_ms(spec.made_for().fire_unix_ms());
  }
  const v1::Timeouts& timeouts = spec.timeouts();
  status.set_is_array(spec.has_fan_out());
  status.set_has_limits((!spec.limits().empty() || spec.has_fairness()));
  status.set_has_own_retention(spec.has_retention());
  status.set_has_timeouts(timeouts.queue_ms() > 0 || timeouts.run_ms() > 0 || timeouts.total_ms() > 0);
  return status;
}

task_id take_task_ids(context& on, std::uint64_t count) {
  const task_id first{make_id(on.state.shard, on.state.meta.next_task)};
  on.state.meta.next_task += count;
  return first;
}

void arm_total_timeout(context& on, task_id id, v1::TaskStatus& status, const v1::TaskSpec& spec) {
  if (spec.timeouts().total_ms() <= 0) return;
  status.set_total_since_unix_ms(on.now);
  arm_timer(on, due_after(on.now, spec.timeouts().total_ms()), timer_kind::total_timeout, id.value);
}

std::int64_t total_since(const v1::TaskStatus& status) {
  return status.total_since_unix_ms() != 0 ? status.total_since_unix_ms() : status.created_unix_ms();
}

v1::TaskStatus create_task(context& on, task_id id, const v1::TaskSpec& spec, std::uint64_t content_hash,
                           const item_values* items, task_id after) {
  v1::TaskStatus status = new_status(on, spec);
  charge_new_task(on, id, status);
  const key row = key{}.u64(id.value);
  insert_spec(on, id, spec);
  if (items != nullptr) {
    put_array(on, id, status, has_first_annotations(spec) ? without_annotations(spec) : spec, *items,
              {/*goes_on=*/true});
  }
  if (!spec.idempotency_key().empty()) {
    put_key_holder(on, task_idempotency_key(spec.idempotency_key()), id.value, content_hash);
  }
  if (spec.has_unique()) take_unique_key(on, id, status, spec);
  const bool takes_turns = spec.made_for().takes_turns();
  if (takes_turns) {  // core/schedules/backfill.cpp starts it, and its total timeout
    transition(on, id, status, v1::TASK_STATE_BLOCKED, v1::REASON_BACKFILL);
  } else if (after.is_set()) {
    transition(on, id, status, v1::TASK_STATE_BLOCKED, reason_behind(on, after));
    stand_behind(on, after, id, status);
  } else {
    enter_ready(on, id, status, v1::REASON_WAITS_FOR_WORKER, {}, &spec);
  }
  if (!takes_turns) arm_total_timeout(on, id, status, spec);
  const event_seq created = emit_task(on, event_name::task_created, id, status, {.due_unix_ms = status.due_unix_ms()});
  status.set_created_seq(created.value);
  if (status.state() == v1::TASK_STATE_QUEUED) emit_task(on, event_name::task_queued, id, status);
  if (status.state() == v1::TASK_STATE_RUNNING) emit_task(on, event_name::task_started, id, status);  // an array
  on.state.moved.note_stored(id);
  append_message(on, table::task_status, row, status);
  return status;
}

}  // namespace hive::core
