#include "core/workers/type_modules.hpp"

#include <algorithm>
#include <string>

#include "base/task_scope.hpp"
#include "core/validation/text_rules.hpp"

namespace hive::core {
namespace {

/// The queues that a worker serves, as the patterns of a scope. `scope` may be null.
v1::TaskScope served_queues(const v1::WorkerSpec& spec, const v1::TaskScope* scope) {
  v1::TaskScope served;
  *served.mutable_queues() = spec.queues().empty() && scope != nullptr ? scope->queues() : spec.queues();
  return served;
}

bool share_a_queue(const v1::WorkerSpec& left, const v1::TaskScope* left_scope, const v1::Worker& other) {
  const v1::WorkerSpec& right = other.spec();
  if (left_scope != nullptr || other.has_scope())
    return intersect(served_queues(left, left_scope), served_queues(right, scope_in(other))).has_value();
  if (left.queues().empty() || right.queues().empty()) return true;
  return std::find_first_of(left.queues().begin(), left.queues().end(), right.queues().begin(), right.queues().end()) !=
         left.queues().end();
}

/// A script that runs as the main program does not know its module's name.
bool are_different_modules(const std::string& left, const std::string& right) {
  return left != right && left != "__main__" && right != "__main__";
}

/// Both lists are sorted by type.
std::optional<error> compare_modules(const context& on, const v1::WorkerSpec& spec, const v1::Worker& worker) {
  const v1::WorkerSpec& other = worker.spec();
  auto theirs = other.type_modules().begin();
  for (const v1::Label& own : spec.type_modules()) {
    while (theirs != other.type_modules().end() && theirs->key() < own.key()) ++theirs;
    if (theirs == other.type_modules().end()) break;
    if (theirs->key() != own.key() || !are_different_modules(own.value(), theirs->value())) continue;
    if (!share_a_queue(spec, on.scope, worker)) break;
    return error{errc::already_exists,
                 "this worker defines the task type " + in_quotes(own.key()) + " in module " + in_quotes(own.value()) +
                     ", but worker " + in_quotes(other.name()) + " defines it in module " + in_quotes(theirs->value()) +
                     ": give the functions explicit type names, or stop that worker first",
                 "spec.type_modules"};
  }
  return std::nullopt;
}

}  // namespace

std::optional<error> check_type_modules(const context& on, const v1::WorkerSpec& spec) {
  if (spec.type_modules().empty()) return std::nullopt;
  for (const auto& [id, worker] : on.state.workers) {
    if (worker.record.spec().name() == spec.name()) continue;
    if (auto conflict = compare_modules(on, spec, worker.record)) return conflict;
  }
  return std::nullopt;
}

}  // namespace hive::core
