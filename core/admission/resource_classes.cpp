#include "core/admission/resource_classes.hpp"

#include <array>
#include <utility>

#include "core/admission/admission.hpp"
#include "core/admission/signature_budget.hpp"
#include "core/admission/task_index.hpp"
#include "core/admission/worker_matching.hpp"

namespace hive::core {
namespace {

constexpr std::array<std::uint32_t, 6> finer_bit_steps{0, 2, 4, 8, 16, exact_class_bits};

std::uint32_t failures_of(const v1::TaskStatus& status) { return status.is_array() ? 0 : status.failures(); }

/// Classes leave a quarter of signatures_max to new tasks. Beyond that, they are charged to their owner.
bool has_room_for_class(const context& on) {
  const std::uint32_t count_max = on.state.limits.signatures_max;
  return on.state.signatures.in_use() < count_max - (count_max / 4);
}

void move_to_class(context& on, task_id id, v1::TaskStatus& status, const v1::TaskSpec& spec,
                   const v1::WorkerNeeds& needs) {
  v1::Signature record = worker_signature_of(on.state, status.signature_id()).record;
  *record.mutable_needs() = needs;
  const bool is_charged = !has_room_for_class(on);
  stand_elsewhere(on, id, status, [&] {
    take_changed_signature(on, status, record);
    if (is_charged && needs_charge(on, status.signature_id())) charge_signature(on, asker_of_task(on, status, id));
    ask_for_limits(on, id, status, &spec);
  });
}

}  // namespace

void take_changed_signature(context& on, v1::TaskStatus& status, v1::Signature record) {
  forget_limits(on, status);
  machine_state& state = on.state;
  bool is_new = false;
  const std::uint32_t changed = state.signatures.intern_changed(std::move(record), state.limits.signatures_max,
                                                                state.counters, on.tables, is_new);
  state.signatures.count_task(changed, 1, state.counters);
  state.signatures.count_task(status.signature_id(), -1, state.counters);
  status.set_signature_id(changed);
  if (!is_new) return;
  state.meta.next_signature = state.signatures.size() + 1ULL;
  for (auto& worker : state.workers) match_signature(state, worker.second, changed);
}

std::vector<resource_request> variants_of(const v1::TaskSpec& spec, const v1::TaskStatus& status) {
  auto variants = parse_requests(spec, failures_of(status));
  return variants ? *std::move(variants) : std::vector<resource_request>{};
}

bool narrow_class(context& on, task_id id, v1::TaskStatus& status, const v1::TaskSpec& spec, const worker_room& room) {
  if (!has_room_for_class(on) && !has_budget_for_class(on, id, status)) return false;
  const signature_table::entry& present = worker_signature_of(on.state, status.signature_id());
  for (const std::uint32_t bits : finer_bit_steps) {
    const v1::WorkerNeeds needs = finer_needs_of(spec, failures_of(status), bits);
    // No bound may fall, or two workers could move the task back and forth.
    if (!is_within(present.record.needs(), needs) || room.admits(present, parse_requests(needs), needs.run_ms_min()))
      continue;
    move_to_class(on, id, status, spec, needs);
    return true;
  }
  return false;
}

bool make_class_exact(context& on, task_id id, v1::TaskStatus& status, const v1::TaskSpec& spec) {
  const v1::WorkerNeeds needs = finer_needs_of(spec, failures_of(status), exact_class_bits);
  if (is_within(needs, worker_signature_of(on.state, status.signature_id()).record.needs())) return true;
  if (!is_below_signatures_max(on, 1) && !has_budget_for_class(on, id, status)) return false;
  move_to_class(on, id, status, spec, needs);
  return true;
}

void widen_class(context& on, task_id id, v1::TaskStatus& status) {
  const signature_table::entry& present = worker_signature_of(on.state, status.signature_id());
  if (present.needs.empty()) return;
  const v1::TaskSpec spec = require_spec_without_payload(on, id);
  if (!is_within(present.record.needs(), finer_needs_of(spec, status.failures(), exact_class_bits)))
    move_to_class(on, id, status, spec, needs_of(spec));
}

}  // namespace hive::core
