#include "core/admission/cached_wakings.hpp"

#include "core/admission/lines.hpp"
#include "core/admission/worker_room.hpp"

namespace hive::core {
namespace {

// With a longer backlog, no worker has a free slot anyway.
constexpr std::size_t cached_wakings_max = 10'000;
// The leader looks at each of these signatures for each offer.
constexpr std::size_t cached_waking_signatures_max = 64;

}  // namespace

void note_cached_waking(context& on, task_id id, const v1::TaskStatus& status) {
  cached_waking_hints& hints = on.state.cached_wakings;
  if (on.state.workers.size() < 2 || hints.by_task.size() >= cached_wakings_max) return;
  const v1::CachedJournal& cached = status.journal().cached();
  const auto worker = on.state.workers.find(cached.worker_id());
  if (worker == on.state.workers.end() || worker->second.record.session() != cached.session()) return;
  const std::uint32_t signature = worker_signature_of(on.state, status.signature_id()).record.id();
  if (hints.by_signature.size() >= cached_waking_signatures_max && !hints.by_signature.contains(signature)) return;
  if (hints.by_task.try_emplace(id.value, cached_waking_hints::hint{{cached.worker_id()}, signature}).second)
    ++hints.by_signature[signature];
}

void forget_cached_waking(machine_state& state, task_id id) {
  cached_waking_hints& hints = state.cached_wakings;
  const auto found = hints.by_task.find(id.value);
  if (found == hints.by_task.end()) return;
  if (--hints.by_signature[found->second.signature] == 0) hints.by_signature.erase(found->second.signature);
  hints.by_task.erase(found);
}

worker_id find_caching_worker(machine_state& state, std::uint32_t signature) {
  const cached_waking_hints& hints = state.cached_wakings;
  if (!hints.by_signature.contains(signature)) return {};
  const signature_table::entry& tasks = state.signatures.at(signature);
  unshelve_lines(state, tasks.queue(), signature);
  state.signatures.current_index();
  if (!tasks.listed.head || !tasks.needs.empty() || state.signatures.preferring().contains(signature)) return {};
  const auto found = hints.by_task.find(tasks.listed.head->place.task);
  return found == hints.by_task.end() ? worker_id{} : found->second.worker;
}

}  // namespace hive::core
