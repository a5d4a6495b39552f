#pragma once

#include <string>

#include "base/worker_features.hpp"
#include "core/records/run_kinds.hpp"
#include "hive/v1/worker.pb.h"

/// What the worker of an app registers.
namespace hive::test {

inline void set_app_fields(v1::WorkerSpec& spec) {
  spec.set_journal_level(core::persistent_journal_level);
  spec.add_features(std::string{worker_feature::declared_workflows});
  spec.add_features(std::string{worker_feature::strict_calls});
}

inline void add_workflow(v1::WorkerSpec& spec, const std::string& type) {
  v1::WorkflowType& workflow = *spec.add_workflows();
  workflow.set_type(type);
  workflow.set_is_structured(true);
  workflow.set_keeps_limits(true);
  workflow.set_is_guarded(true);
}

}  // namespace hive::test
