// Which workers may take the tasks of a signature.
#include <algorithm>
#include <string>

#include "base/task_scope.hpp"
#include "base/worker_features.hpp"
#include "core/records/signature_table.hpp"

namespace hive::core {
namespace {

template <class List>
bool contains(const List& list, const std::string& wanted) {
  return std::find(list.begin(), list.end(), wanted) != list.end();
}

}  // namespace

bool fits(const v1::Signature& signature, const v1::WorkerSpec& worker) {
  if (signature.needs_files() && !worker.supports_files()) return false;
  if (signature.journal_level() > worker.journal_level()) return false;
  if (!signature.version().empty() && signature.version() != worker.version()) return false;
  if (worker.task_types_size() != 0 && !contains(worker.task_types(), signature.type())) return false;
  for (const auto& capability : signature.required_capabilities()) {
    if (!contains(worker.capabilities(), capability)) return false;
  }
  const auto is_declared = [&worker](const std::string& name) { return has_worker_feature(worker, name); };
  if (!std::ranges::all_of(signature.worker_features(), is_declared)) return false;
  for (const auto& wanted : signature.worker_selector()) {
    const auto is_same = [&](const v1::Label& label) {
      return label.key() == wanted.key() && label.value() == wanted.value();
    };
    if (std::none_of(worker.labels().begin(), worker.labels().end(), is_same)) return false;
  }
  return true;
}

bool is_in_scope_of(const v1::Worker& worker, const v1::Signature& signature) {
  return !worker.has_scope() || covers(worker.scope(), signature.type(), signature.queue());
}

bool serves(const v1::WorkerSpec& worker, const v1::Signature& signature) {
  if (worker.queues().empty()) return true;
  return contains(worker.queues(), signature.queue().empty() ? std::string{default_queue} : signature.queue());
}

}  // namespace hive::core
