#pragma once

#include "plan_files/argo/fields.hpp"
#include "plan_files/argo/scope.hpp"

namespace hive::plan_files {

/// Adds a limit for each lock under `synchronization`, if `holder` has that key. A mutex is a key of the limit
/// `argo-mutex`. A semaphore is the limit `CONFIGMAP.KEY`. `may_be_template`: a mutex's name may refer to parameters.
void read_argo_locks(const argo_map& holder, const argo_scope& scope, bool may_be_template, argo_findings& findings,
                     google::protobuf::RepeatedPtrField<v1::LimitUse>& uses);

}  // namespace hive::plan_files
