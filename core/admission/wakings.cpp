// A function pays for its start once. While a waking is queued, its signature lets it pass rates and max_queued.
#include "core/admission/wakings.hpp"

#include <utility>

#include "core/admission/admission.hpp"
#include "core/admission/resource_classes.hpp"
#include "core/admission/task_index.hpp"

namespace hive::core {
namespace {

const v1::Signature& signature_record(const context& on, const v1::TaskStatus& status) {
  return on.state.signatures.at(status.signature_id()).record;
}

/// Switches Signature.is_waking. The new signature has no limits yet.
void take_twin_signature(context& on, v1::TaskStatus& status) {
  v1::Signature record = worker_signature_of(on.state, status.signature_id()).record;
  record.set_is_waking(!record.is_waking());
  take_changed_signature(on, status, std::move(record));
}

/// [stores] Changes the signature of a queued task.
void sign_in_queue(context& on, task_id id, v1::TaskStatus& status, bool is_waking) {
  if (signature_record(on, status).is_waking() == is_waking) return;
  stand_elsewhere(on, id, status, [&] {
    take_twin_signature(on, status);
    ask_for_limits(on, id, status, nullptr);
  });
}

}  // namespace

void sign_for_queue(context& on, v1::TaskStatus& status) {
  if (is_held(status.state())) return;  // its lease is counted under the present signature
  if (signature_record(on, status).is_waking() != status.journal().is_waking()) take_twin_signature(on, status);
}

void sign_again(context& on, task_id id, v1::TaskStatus& status) {
  if (status.state() == v1::TASK_STATE_QUEUED && status.journal().is_waking()) sign_in_queue(on, id, status, true);
}

void sign_for_lease(context& on, task_id id, v1::TaskStatus& status) { sign_in_queue(on, id, status, false); }

}  // namespace hive::core
