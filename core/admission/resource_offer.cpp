#include "core/admission/resource_offer.hpp"

#include <algorithm>

#include "core/admission/abandoned_grants.hpp"
#include "core/admission/resource_classes.hpp"
#include "core/admission/worker_reservations.hpp"

namespace hive::core {
namespace {

constexpr std::uint32_t passed_tasks_max = 256;

std::uint32_t free_slots_of(const worker_entry& worker, const v1::OfferSlots& command) {
  if (!command.has_free_slots()) return command.slots();
  if (worker.record.spec().grants_max() == 0) return command.free_slots();
  // The offer is for tasks that take no slot, so it prefetches no others.
  const std::uint32_t slots = worker.record.spec().slots();
  return std::min(command.free_slots(), slots - std::min(slots, worker.held - worker.held_beside));
}

}  // namespace

void count_held_grant(machine_state& state, const v1::TaskStatus& status, std::int32_t delta, bool is_lease) {
  const auto holder = state.workers.find(status.worker_id());
  if (holder == state.workers.end()) return;
  worker_entry& worker = holder->second;
  if (delta > 0) {
    worker.resources.take(status.grant());
  } else {
    worker.resources.release(status.grant());
  }
  if (!is_lease) return state.changed_workers.push_back({status.worker_id()});
  if (status.grant().lane() != 0) worker.held_beside += static_cast<std::uint32_t>(delta);
}

bool could_take(const signature_table::entry& signature, const worker_entry& worker) {
  if (!signature.record.has_needs()) return true;
  const v1::WorkerNeeds& needs = signature.record.needs();
  if (needs.worker_id() != 0 && needs.worker_id() != worker.record.id()) return false;
  return needs.variants().empty() || worker.resources.find_holdable(signature.needs) != nullptr;
}

resource_offer::resource_offer(context& on, const worker_entry& worker, const v1::OfferSlots& command)
    : on_(on),
      room_(on.state, worker, on.now),
      slots_left_(free_slots_of(worker, command)),
      prefetch_(command.prefetch()) {
  room_.has_free_slot = slots_left_ != 0;
  room_.skips_requests = command.skips_requests() || worker.resources.pools().empty();
}

bool resource_offer::begin_prefetch() {
  const worker_entry& worker = room_.worker();
  if (room_.is_prefetching || room_.skips_requests || worker.reserved_signature != 0) return false;
  // A task that was prefetched for the lane of an abandoned attempt might never get its turn.
  room_.is_prefetching = worker.resources.lane_count() != 0 && worker.resources.followers() < prefetch_ &&
                         !has_abandoned(on_, {worker.record.id()});
  return room_.is_prefetching;
}

bool resource_offer::find_lane() {
  const resource_book& book = room_.worker().resources;
  if (book.followers() >= prefetch_ || room_.outlasts(run_ms_)) return false;
  for (const resource_request& request : variants_) {
    lane_ = book.find_lane(request);
    if (lane_ != nullptr) return true;
  }
  return false;
}

bool resource_offer::find_place() {
  chosen_ = nullptr;
  lane_ = nullptr;
  if (room_.is_prefetching) return find_lane();
  if (room_.outlasts(run_ms_)) return false;
  if (!has_request_) return room_.has_free_slot;
  chosen_ = room_.choose(*signature_, variants_, run_ms_);
  return chosen_ != nullptr;
}

bool resource_offer::admit_with_needs(task_id id, v1::TaskStatus& status) {
  const v1::TaskSpec spec = require_spec_without_payload(on_, id);
  signature_ = &worker_signature_of(on_.state, status.signature_id());
  task_ = id;
  has_request_ = asks_for_resources(spec);
  variants_ = variants_of(spec, status);
  run_ms_ = spec.timeouts().run_ms();
  bool has_place = find_place();
  if (chosen_ != nullptr && reserve_worker_for_overtaken(on_, room_, id, status, *chosen_)) has_place = find_place();
  task_signature_ = status.signature_id();
  if (has_place) return true;
  if (room_.is_prefetching) {
    is_done_ = true;  // prefetching overtakes no task
  } else if (room_.admits(*signature_)) {
    const bool is_moved = narrow_class(on_, id, status, spec, room_);
    has_narrowed_ = has_narrowed_ || is_moved;
    is_done_ = !is_moved && ++passed_count_ == passed_tasks_max;
  }
  return false;
}

void resource_offer::grant(v1::TaskStatus& status) {
  if (status.has_usage()) status.clear_usage();
  if (!has_request_ || (chosen_ != nullptr && room_.takes_slot(*chosen_))) room_.has_free_slot = --slots_left_ != 0;
  if (!has_request_) return status.clear_grant();
  v1::ResourceGrant& given = *status.mutable_grant();
  if (lane_ != nullptr) {
    given = lane_->grant;
  } else {
    given = room_.worker().resources.allot(*chosen_);
    // Every lease has an event, so no other lane has had this number.
    if (!room_.takes_slot(*chosen_)) given.set_lane(on_.state.meta.next_event);
  }
  use_worker_reservation(on_, room_.worker(), task_, task_signature_);
  given.set_since_unix_ms(on_.now);
  given.set_until_unix_ms(run_ms_ > 0 ? due_after(on_.now, run_ms_) : 0);
}

}  // namespace hive::core
