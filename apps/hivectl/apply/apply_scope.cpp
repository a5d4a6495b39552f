#include "apps/hivectl/apply/apply_scope.hpp"

namespace hive::hivectl {

void apply_scope::mark(wanted_state& state) const {
  if (set.empty()) return;
  const auto mark_kind = [this](auto& kind) {
    if (!kind && !is_pruning) return;
    if (!kind) kind.emplace();
    for (auto& entry : *kind) entry.second.settings.set_apply_set(set);
  };
  mark_kind(state.definitions);
  mark_kind(state.schedules);
  mark_kind(state.queues);
  mark_kind(state.limits);
  mark_kind(state.webhooks);
}

result<void> apply_scope::check_claim(const std::string& kind, const std::string& name,
                                      const std::string& owner) const {
  if (owner.empty() || !moves(owner) || takes_over) return {};
  return error{errc::failed_precondition,
               "the " + kind + " " + name + " belongs to the set " + owner + ": rename it, or move it to " + set +
                   " with --take-over",
               {}};
}

}  // namespace hive::hivectl
