#pragma once

#include <optional>
#include <utility>

#include "base/task_scope.hpp"
#include "core/state/machine_state.hpp"

/// Internal to core: which scope holds for the work that is being created.
namespace hive::core {

/// While it lives, context::scope is this one. It must outlive the guard.
class within_scope {
 public:
  within_scope(context& on, const v1::TaskScope* scope) : on_(on), outer_(std::exchange(on.scope, scope)) {}
  within_scope(context& on, const std::optional<v1::TaskScope>& scope) : within_scope(on, scope ? &*scope : nullptr) {}
  within_scope(const within_scope&) = delete;
  within_scope& operator=(const within_scope&) = delete;
  within_scope(within_scope&&) = delete;
  within_scope& operator=(within_scope&&) = delete;
  ~within_scope() { on_.scope = outer_; }

 private:
  context& on_;
  const v1::TaskScope* outer_;
};

/// What context::scope and a stored scope both allow; nothing if neither is set. permission_denied if they share no
/// task.
inline result<std::optional<v1::TaskScope>> narrow_scope(const context& on, const v1::TaskScope* stored) {
  if (on.scope == nullptr && stored == nullptr) return std::optional<v1::TaskScope>{};
  if (on.scope == nullptr || stored == nullptr) return std::optional{stored == nullptr ? *on.scope : *stored};
  if (auto both = intersect(*on.scope, *stored)) return both;
  return outside_scope(*on.scope, "work that is limited to " + describe_scope(*stored), {});
}

}  // namespace hive::core
