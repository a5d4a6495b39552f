#pragma once

#include <cstdint>
#include <vector>

#include "core/state/machine_state.hpp"

namespace hive::core {

/// Internal to core: which tasks one worker has the slots, the resources and the time for.
///
/// The same rules judge a class and a task. A class has the smallest amounts and run timeout of its tasks, so a worker
/// without room for the class has no room for any of them. Reads no table.
class worker_room {
 public:
  worker_room(const machine_state& state, const worker_entry& worker, std::int64_t now_unix_ms)
      : state_(state), worker_(worker), now_unix_ms_(now_unix_ms) {}

  bool has_free_slot = true;
  bool skips_requests = false;
  /// Only requests count, whether or not there is room for them: they are to share the grants of others.
  bool is_prefetching = false;

  [[nodiscard]] const worker_entry& worker() const { return worker_; }

  /// Whether a task of a signature that the worker fits may have room.
  [[nodiscard]] bool admits(const signature_table::entry& signature) const {
    return signature.record.has_needs() ? admits_class(signature) : has_free_slot && !is_prefetching;
  }
  /// The same for a task, or a narrower class, of `signature`. `run_ms`: its run timeout; 0: it has none.
  [[nodiscard]] bool admits(const signature_table::entry& signature, const std::vector<resource_request>& variants,
                            std::int64_t run_ms) const;
  /// The first variant that the worker can start now; nullptr if there is none.
  [[nodiscard]] const resource_request* choose(const signature_table::entry& signature,
                                               const std::vector<resource_request>& variants,
                                               std::int64_t run_ms) const;

  /// Whether the run timeout would end after the worker's lifetime.
  [[nodiscard]] bool outlasts(std::int64_t run_ms) const;
  [[nodiscard]] bool takes_slot(const resource_request& request) const {
    return worker_.record.spec().grants_max() == 0 || request.empty();
  }

 private:
  [[nodiscard]] bool admits_class(const signature_table::entry& signature) const;
  [[nodiscard]] bool spares_reservation(const signature_table::entry& signature, const resource_request& request,
                                        std::int64_t run_ms) const;

  const machine_state& state_;
  const worker_entry& worker_;
  std::int64_t now_unix_ms_;
};

/// The signature without limits that stands for signature `id` at workers.
const signature_table::entry& worker_signature_of(const machine_state& state, std::uint32_t id);

/// Whether the worker has the signature's type, queue, capabilities and labels, and could hold its class when empty.
bool fits_signature(const worker_entry& worker, std::uint32_t signature);

}  // namespace hive::core
