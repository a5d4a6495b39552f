#include "actors/writer/reserve_guard.hpp"

#include <algorithm>
#include <string>

#include "actors/front/front_actor.hpp"
#include "core/machine/commands.hpp"

namespace hive {
namespace {

/// A request's data stands in its entry and in its rows.
constexpr std::uint64_t stored_per_request_byte = 2;
/// What beginning a purge may add.
constexpr std::uint64_t purge_start_bytes = 32ULL << 10U;

bool begins_purge(const v1::Command& command) {
  return command.has_purge_task() || command.has_purge_events() ||
         command.start_bulk_change().change().action() == v1::BulkChange::ACTION_PURGE;
}

}  // namespace

void reserve_guard::refuse_what_cannot_fit(const persistence::storage_figures& storage,
                                           std::vector<pending_write>& batch) {
  const std::uint64_t data_bytes_max = storage.room_bytes - storage.reserve_bytes() / 2;
  const std::uint64_t other_bytes_max = storage.room_bytes - storage.reserve_bytes() / 4;
  const bool is_full = storage.used_bytes > storage.limit_bytes;
  if (storage.used_bytes <= data_bytes_max) tick_ceiling_bytes_ = 0;
  std::uint64_t needed = storage.used_bytes;
  std::erase_if(batch, [&](pending_write& write) {
    const auto& commands = write.request->commands;
    const auto has = [&commands](auto kind) { return std::ranges::any_of(commands, kind); };
    if (has(begins_purge)) {
      tick_ceiling_bytes_ = storage.used_bytes + purge_start_bytes;
      return false;
    }
    if (has(&v1::Command::has_stop_bulk_change) || (has(&v1::Command::has_tick) && needed <= tick_ceiling_bytes_))
      return false;
    const bool is_new_work = has(core::needs_room);
    if (is_new_work && is_full) return false;  // the entry maker refuses it
    const std::uint64_t after = needed + stored_per_request_byte * write.bytes;
    if (after <= (is_new_work || has(&v1::Command::has_report) ? data_bytes_max : other_bytes_max)) {
      needed = after;
      return false;
    }
    // With a field, clients do not retry.
    write.promise.deliver(
        make_error(error{errc::resource_exhausted, "the storage is too full for this request: purge tasks, or add room",
                         is_new_work ? "storage" : ""}));
    return true;
  });
}

}  // namespace hive
