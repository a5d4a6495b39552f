#include "core/workers/worker_scopes.hpp"

#include <algorithm>
#include <string>

#include "base/task_scope.hpp"
#include "core/listing/scope_view.hpp"
#include "core/validation/text_rules.hpp"

namespace hive::core {
namespace {

/// False if the list had entries, and has none left.
template <class List, class IsKept>
bool keep_only(List& list, IsKept is_kept) {
  if (list.empty()) return true;
  list.erase(std::stable_partition(list.begin(), list.end(), is_kept), list.end());
  return !list.empty();
}

}  // namespace

result<v1::WorkerSpec> spec_within_scope(const v1::WorkerSpec& offered, const v1::TaskScope& scope) {
  v1::WorkerSpec spec = offered;
  // An empty list would stand for all.
  if (!keep_only(*spec.mutable_task_types(), [&](const std::string& type) { return covers_type(scope, type); })) {
    const error first = check_type_in_scope(scope, offered.task_types(0), {}).value();
    return error{first.code, "the worker would get no task: " + first.message, "spec.task_types"};
  }
  if (!keep_only(*spec.mutable_queues(), [&](const std::string& queue) { return covers_queue(scope, queue); })) {
    const error first = check_queue_in_scope(scope, offered.queues(0), {}).value();
    return error{first.code, "the worker would get no task: " + first.message, "spec.queues"};
  }
  keep_only(*spec.mutable_type_modules(), [&](const v1::Label& one) { return covers_type(scope, one.key()); });
  keep_only(*spec.mutable_workflows(), [&](const v1::WorkflowType& one) { return covers_type(scope, one.type()); });
  return spec;
}

std::optional<error> check_worker_name(const v1::Caller& caller, const v1::WorkerSpec& spec, const v1::Worker& known) {
  if (is_own_worker(caller, known) || known.state() == v1::WORKER_STATE_GONE) return std::nullopt;
  // The same process with new credentials. No other caller with a scope can read this random number.
  if (spec.incarnation() != 0 && spec.incarnation() == known.spec().incarnation()) return std::nullopt;
  // A lost worker may come back. One without a scope can then take its name again, but one with a scope cannot.
  const bool is_successor = !known.has_scope() || includes(caller.scope(), known.scope());
  if (known.state() == v1::WORKER_STATE_LOST && is_successor) return std::nullopt;
  return error{errc::permission_denied,
               "the worker " + in_quotes(known.spec().name()) + " belongs to another token or certificate: choose " +
                   (is_successor ? "another name, or wait until that worker has stopped" : "another name"),
               "spec.name"};
}

}  // namespace hive::core
