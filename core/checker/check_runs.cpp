#include "core/checker/check_runs.hpp"

#include <map>
#include <string>
#include <string_view>
#include <utility>

#include "core/records/run_kinds.hpp"
#include "core/records/version_rows.hpp"

namespace hive::core::views {
namespace {

void check_run_options(const check_run& run, const std::string& subject, const v1::TaskStatus& status) {
  const v1::RunOptions& options = status.run();
  const bool has_worker =
      (status.state() == v1::TASK_STATE_LEASED || status.state() == v1::TASK_STATE_RUNNING) && status.worker_id() != 0;
  run.expect(!status.has_key_prefix() || has_worker, subject, "has the key prefix of a lease, but no worker");
  run.expect(!options.has_digests() || options.journal_level() >= workflow_journal_level, subject,
             "has a journal with digests, but older workers may get it");
  run.expect(!options.is_guarded() || (options.is_structured() && options.journal_level() >= guarded_journal_level),
             subject, "is guarded, but is not structured, or older workers may get it");
  run.expect(options.has_digests() || !(options.is_structured() || options.keeps_limits()), subject,
             "has the options of a workflow, but a journal without digests");
  run.expect(options.is_fixed() || options.has_lost_attempt() || has_worker ||
                 !(options.is_structured() || options.keeps_limits()),
             subject, "has options that neither a lease nor a record has chosen");
  run.expect(status.has_journal() || (!options.is_fixed() && options.version().empty()), subject,
             "has fixed options or a version, but no journal");
  const bool is_queued = status.state() == v1::TASK_STATE_QUEUED;
  if (!is_queued && !has_worker) return;
  const v1::Signature signature = read_signature(run.tables, status.signature_id()).value_or(v1::Signature{});
  const v1::RunOptions& wanted = is_queued ? options : v1::RunOptions::default_instance();
  run.expect(signature.journal_level() == wanted.journal_level() && signature.version() == wanted.version(), subject,
             "its signature has the wrong journal level or version");
}

void check_version_rows(const check_run& run, std::map<std::string, std::uint64_t> pinned) {
  run.for_each<v1::WorkerVersion>(table::worker_version, [&](std::string_view name, const v1::WorkerVersion& row) {
    const std::string subject = "version '" + std::string{name} + "'";
    run.expect(row.version() == name, subject, "its record has a different name");
    run.expect(row.is_draining() || row.runs() != 0, subject, "has a row, but neither runs nor a drain");
    const auto counted = pinned.extract(std::string{name});
    run.expect(row.runs() == (counted ? counted.mapped() : 0), subject, "its count of runs is wrong");
  });
  for (const auto& one : pinned) run.violate("version '" + one.first + "': has unfinished runs, but no row");
}

}  // namespace

void check_runs(check_run& run) {
  std::map<std::string, std::uint64_t> pinned;
  run.for_each_row(table::task_status, [&](std::string_view at, std::string_view value) {
    v1::TaskStatus status;
    if (!status.ParseFromArray(value.data(), static_cast<int>(value.size()))) return;  // check_tasks() says so
    check_run_options(run, to_string(task_id{read_u64(at, 0)}), status);
    if (!status.run().version().empty() && !is_final_state(status.state())) ++pinned[status.run().version()];
  });
  check_version_rows(run, std::move(pinned));
  run.for_each_row(table::worker, [&](std::string_view, std::string_view value) {
    v1::Worker worker;
    if (!worker.ParseFromArray(value.data(), static_cast<int>(value.size()))) return;
    if (worker.state() != v1::WORKER_STATE_ACTIVE && worker.state() != v1::WORKER_STATE_DRAINING) return;
    const std::string& version = worker.spec().version();
    run.expect(worker.is_version_draining() == is_version_draining(run.tables, version),
               to_string(worker_id{worker.id()}), "does not follow the drain of its version");
  });
}

}  // namespace hive::core::views
