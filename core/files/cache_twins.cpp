#include "core/files/cache_twins.hpp"

#include <string>
#include <string_view>

#include "base/item_only.hpp"
#include "core/files/cache_entries.hpp"
#include "core/files/cache_warnings.hpp"
#include "core/files/lineage.hpp"
#include "core/files/trees.hpp"

namespace hive::core {
namespace {

bool is_expected_source(const v1::CachePolicy& policy, std::string_view reported) {
  // The part from a '+' on describes the functions of earlier steps, which this worker need not have.
  const std::string_view hashes = without_lister_prefix(policy.source_hash());
  const std::string_view expected = hashes.substr(0, hashes.find('+'));
  if (expected == reported || (expected.empty() && reported != read_inputs_hash)) return true;
  return !policy.version().empty() && reported.empty();  // the worker's function declares no version
}

}  // namespace

void add_candidate(context& on, task_id id, const v1::TaskStatus& status) {
  if (accepts_twin(status)) on.tables.put(table::cache, candidate_row(status.cache().key(), id), {});
}

void claim_cache_key(context& on, task_id id, v1::TaskStatus& status) {
  v1::CacheStatus& cache = *status.mutable_cache();
  on.tables.erase(table::cache, candidate_row(cache.key(), id));
  if (status.attempt() == status.rerun().after_attempt())
    change_file_totals(on, [](v1::FileStoreStatus& totals) { totals.set_cache_misses(totals.cache_misses() + 1); });
  if (is_cache_key_outdated(on, id, status)) cache.set_has_changed_needs(true);
  if (cache.has_changed_needs() || cache.has_other_source() || read_cache_runner(on.tables, cache.key()) != 0) return;
  on.tables.insert(table::cache, cache_row_key(cache_row::runner, cache.key()), key{}.u64(id.value));
}

void note_twin_transition(context& on, task_id id, const v1::TaskStatus& status) {
  const std::string& cache_key = status.cache().key();
  if (is_held(status.state()) || read_cache_runner(on.tables, cache_key) != id.value) return;
  const bool is_waking = status.journal().is_active() && status.state() == v1::TASK_STATE_QUEUED;
  if (!is_waking && !is_suspended(status)) {
    leave_key(on, id, cache_key);
    add_candidate(on, id, status);
  } else if (has_key_with(on.tables, table::cache, cache_row_key(cache_row::waiter, cache_key))) {
    arm_file_timer(on, on.now + stalled_runner_ms, file_timer::cache_waiters, cache_key);
  }
}

void note_reported_source(context& on, task_id id, v1::TaskStatus& status, const v1::TaskReport& report) {
  if (!claims_key_at_lease(status) || status.cache().has_other_source()) return;
  const v1::CachePolicy policy = require_spec_without_payload(on, id).cache();
  if (is_expected_source(policy, report.source_hash()) && !may_ignore_withheld_variables(on, status)) return;
  status.mutable_cache()->set_has_other_source(true);
  leave_key(on, id, status.cache().key());  // its twins have nothing to wait for
}

}  // namespace hive::core
