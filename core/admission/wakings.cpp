// A function pays for its start once. While a waking is queued, its signature lets it pass rates and max_queued.
#include "core/admission/wakings.hpp"

#include <string>
#include <string_view>
#include <utility>

#include "core/admission/admission.hpp"
#include "core/admission/resource_classes.hpp"
#include "core/admission/task_index.hpp"

namespace hive::core {
namespace {

const v1::Signature& signature_record(const context& on, const v1::TaskStatus& status) {
  return on.state.signatures.at(status.signature_id()).record;
}

/// The parts of a signature that follow from the task's status, and not from its spec.
struct run_parts {
  bool is_waking = false;
  std::uint32_t journal_level = 0;
  std::string_view version = {};

  friend bool operator==(const run_parts&, const run_parts&) = default;
};

run_parts signed_parts(const context& on, const v1::TaskStatus& status) {
  const v1::Signature& record = signature_record(on, status);
  return {record.is_waking(), record.journal_level(), record.version()};
}

run_parts queued_parts(const v1::TaskStatus& status, bool is_waking) {
  return {is_waking, status.run().journal_level(), status.run().version()};
}

/// The new signature has no limits yet.
void take_twin_signature(context& on, v1::TaskStatus& status, const run_parts& parts) {
  v1::Signature record = worker_signature_of(on.state, status.signature_id()).record;
  record.set_is_waking(parts.is_waking);
  record.set_journal_level(parts.journal_level);
  record.set_version(std::string{parts.version});
  take_changed_signature(on, status, std::move(record));
}

/// [stores] Changes the signature of a queued task.
void sign_in_queue(context& on, task_id id, v1::TaskStatus& status, const run_parts& parts) {
  if (signed_parts(on, status) == parts) return;
  stand_elsewhere(on, id, status, [&] {
    take_twin_signature(on, status, parts);
    ask_for_limits(on, id, status, nullptr);
  });
}

}  // namespace

void sign_for_queue(context& on, v1::TaskStatus& status) {
  if (is_held(status.state())) return;  // its lease is counted under the present signature
  const run_parts parts = queued_parts(status, status.journal().is_waking());
  if (signed_parts(on, status) != parts) take_twin_signature(on, status, parts);
}

void sign_again(context& on, task_id id, v1::TaskStatus& status) {
  if (status.state() == v1::TASK_STATE_QUEUED && status.journal().is_waking())
    sign_in_queue(on, id, status, queued_parts(status, /*is_waking=*/true));
}

void sign_queued_run(context& on, task_id id, v1::TaskStatus& status) {
  if (status.state() == v1::TASK_STATE_QUEUED)
    sign_in_queue(on, id, status, queued_parts(status, signed_parts(on, status).is_waking));
}

void sign_for_lease(context& on, task_id id, v1::TaskStatus& status) { sign_in_queue(on, id, status, {}); }

void sign_for_end(context& on, v1::TaskStatus& status) {
  if (signed_parts(on, status) != run_parts{}) take_twin_signature(on, status, {});
}

}  // namespace hive::core
