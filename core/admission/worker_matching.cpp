#include "core/admission/worker_matching.hpp"

#include "base/mig_slices.hpp"
#include "core/admission/resource_offer.hpp"
#include "core/records/run_kinds.hpp"

namespace hive::core {
namespace {

/// Those with limits are found through the one beside them.
bool may_take(const machine_state& state, const worker_entry& worker, std::uint32_t signature) {
  const auto& wanted = state.signatures.at(signature);
  const v1::WorkerSpec& spec = worker.record.spec();
  if (wanted.has_limits() || !fits(wanted.record, spec) || !could_take(wanted, worker)) return false;
  if (is_drained_for(worker.record, wanted.record) || !is_in_scope_of(worker.record, wanted.record)) return false;
  return serves(spec, wanted.record);
}

}  // namespace

void match_signatures(const machine_state& state, worker_entry& worker) {
  worker.signatures.clear();
  const v1::WorkerSpec& spec = worker.record.spec();
  worker.resources.set_pools(booked_pools(spec));
  for (std::uint32_t id = 1; id <= state.signatures.size(); ++id) {
    if (may_take(state, worker, id)) worker.signatures.push_back(id);
  }
}

void match_signature(const machine_state& state, worker_entry& worker, std::uint32_t signature) {
  const auto at = std::lower_bound(worker.signatures.begin(), worker.signatures.end(), signature);
  const bool is_listed = at != worker.signatures.end() && *at == signature;
  const bool is_fit = may_take(state, worker, signature);
  if (is_fit && !is_listed) worker.signatures.insert(at, signature);
  if (!is_fit && is_listed) worker.signatures.erase(at);
}

}  // namespace hive::core
