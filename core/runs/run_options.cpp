#include "core/runs/run_options.hpp"

#include "core/records/run_kinds.hpp"

namespace hive::core {
namespace {

/// The lease of a plain task sets only a flag, because most tasks never need a `run`.
v1::RunOptions& run_of_lease(v1::TaskStatus& status) {
  v1::RunOptions& run = *status.mutable_run();
  if (status.has_key_prefix()) {
    run.set_has_digests(true);
    run.set_journal_level(workflow_journal_level);
  }
  status.clear_has_key_prefix();
  return run;
}

}  // namespace

void fix_run(context& on, v1::TaskStatus& status) {
  if (!on.has(feature::step_key_seeds) || status.run().is_fixed()) return;
  run_of_lease(status).set_is_fixed(true);
}

void require_journal_level(const context& on, v1::TaskStatus& status) {
  if (on.has(feature::step_key_seeds)) run_of_lease(status).set_journal_level(workflow_journal_level);
}

}  // namespace hive::core
