#include "plan_files/argo/locks.hpp"

namespace hive::plan_files {
namespace {

constexpr const char* mutex_limit = "argo-mutex";

/// Argo has a key for one lock and a key for a list of them.
std::vector<field> locks_of(const argo_map& from, const char* one, const char* several) {
  std::vector<field> locks = items_of(from.find(several));
  if (const auto single = from.find(one)) locks.push_back(*single);
  return locks;
}

std::string semaphore_name(const argo_map& semaphore) {
  if (const auto stored = semaphore.find("database")) return read_text(argo_map{*stored}.require("key"));
  const argo_map reference{semaphore.require("configMapKeyRef")};
  return read_text(reference.require("name")) + "." + read_text(reference.require("key"));
}

std::string namespace_prefix(const argo_map& lock) {
  const auto name = lock.find("namespace");
  return name ? read_text(*name) + "." : std::string{};
}

}  // namespace

void read_argo_locks(const argo_map& holder, const argo_scope& scope, bool may_be_template, argo_findings& findings,
                     google::protobuf::RepeatedPtrField<v1::LimitUse>& uses) {
  const auto where = holder.find("synchronization");
  if (!where) return;
  const argo_map locks{*where};
  locks.check_keys({"mutex", "mutexes", "semaphore", "semaphores"}, findings);
  for (const field& item : locks_of(locks, "mutex", "mutexes")) {
    const argo_map mutex{item};
    const argo_text name = read_argo_text(mutex.require("name"), scope, findings);
    if (!may_be_template && !is_constant(name)) {
      findings.leave_out(item, "the name of a mutex that the whole workflow holds must be a constant");
      continue;
    }
    v1::LimitUse& use = *uses.Add();
    use.set_name(mutex_limit);
    use.set_key(namespace_prefix(mutex) + as_template(name));
    findings.need_limit(mutex_limit, 1);
  }
  for (const field& item : locks_of(locks, "semaphore", "semaphores")) {
    const argo_map semaphore{item};
    const std::string name = namespace_prefix(semaphore) + semaphore_name(semaphore);
    if (name.find("{{") != std::string::npos) {
      findings.leave_out(item, "the name of a semaphore must be a constant");
      continue;
    }
    uses.Add()->set_name(name);
    findings.need_limit(name, 0);
  }
}

}  // namespace hive::plan_files
