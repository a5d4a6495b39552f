#pragma once

#include "plan_files/argo/fields.hpp"

namespace hive::plan_files {

/// Tells of `podSpecPatch` and `resourceClaims` in a spec or template. Like `resources`, they are ignored if they only
/// ask for resources.
void check_pod_resources(const argo_map& from, argo_findings& findings);

}  // namespace hive::plan_files
