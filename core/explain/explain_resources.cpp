#include "core/explain/explain_resources.hpp"

#include <algorithm>
#include <string>
#include <vector>

#include "base/duration.hpp"
#include "base/mig_slices.hpp"
#include "core/explain/worker_fit.hpp"
#include "core/records/abandoned_rows.hpp"
#include "core/records/limit_table.hpp"
#include "core/records/record_reader.hpp"
#include "core/views/worker_resources.hpp"

namespace hive::core {
namespace {

constexpr std::size_t explained_workers_max = 5;

/// "has 1 of 4 cpus free and offers no gpus".
std::string describe_shortage(const v1::WorkerSpec& worker, const resource_book& book,
                              const std::vector<resource_request>& variants) {
  const bool has_lone_slices = has_worker_feature(worker, worker_feature::lone_mig_slices);
  std::vector<std::string> parts;
  for (const resource_request& request : variants) {
    for (const resource_need& need : request) {
      if (book.has_room(need)) continue;
      const auto pool = book.pools().find(need.name);
      std::string part = "offers no " + need.name;
      if (pool != book.pools().end()) {
        const std::uint64_t size = pool->second.size;
        const std::string total = describe_amount(need.name, size) + " " + need.name;
        const std::string left = describe_amount(need.name, size - std::min(size, book.used(need.name)));
        part = book.could_hold(need) ? "has " + left + " of " + total + " free" : "offers only " + total;
        if (has_lone_slices && asks_for_several_gpus(need) && book.used(need.name) + need.amount <= size)
          part = "has " + left + " of " + total + " free, but too few whole cards (a task can have only one MIG slice)";
      }
      if (std::ranges::find(parts, part) == parts.end()) parts.push_back(part);
    }
  }
  return parts.empty() ? "offers no resources" : views::join_with_and(parts);
}

/// ", and has not yet stopped task-0008000000001", or nothing.
std::string describe_abandoned(const table_reader& tables, worker_id worker) {
  std::vector<task_id> tasks;
  for_each_abandoned(tables, abandoned_key(worker), [&](task_id id, const v1::TaskStatus&) { tasks.push_back(id); });
  if (tasks.empty()) return {};
  const std::string others = tasks.size() == 1 ? "" : " and " + std::to_string(tasks.size() - 1) + " more";
  return ", and has not yet stopped " + to_string(tasks.front()) + others;
}

/// How far a worker that matches a task's other requirements is from starting it; the nearest first.
enum class distance : std::uint8_t { none, slot, reserved, room, size, lifetime };

struct worker_verdict {
  distance gap = distance::none;
  std::string detail;  // empty if it could start the task
};

struct waiting_task {
  task_id id;
  const std::vector<resource_request>& variants;
  std::int64_t end_unix_ms = 0;  // of its run timeout, if it started now; 0: it has none
};

/// `reserved_for`: the task for which the worker is reserved; 0: none.
worker_verdict judge_worker(const table_reader& tables, const v1::Worker& worker, const waiting_task& task,
                            std::uint64_t reserved_for, const worker_liveness& live) {
  if (worker.retires_unix_ms() != 0 && task.end_unix_ms > worker.retires_unix_ms())
    return {distance::lifetime, "reaches the end of its lifetime before the task's run timeout"};
  const std::uint32_t grants_max = task.variants.empty() ? 0 : worker.spec().grants_max();
  if (!task.variants.empty()) {
    const resource_book book = views::read_resources(tables, worker);
    if (book.find_holdable(task.variants) == nullptr)
      return {distance::size, describe_shortage(worker.spec(), book, task.variants)};
    if (!book.has_room(task.variants))
      return {distance::room,
              describe_shortage(worker.spec(), book, task.variants) + describe_abandoned(tables, {worker.id()})};
    if (reserved_for != 0 && reserved_for != task.id.value)
      return {distance::reserved, "is reserved for " + to_string(task_id{reserved_for})};
    if (grants_max != 0 && book.lane_count() >= grants_max)
      return {distance::room, "runs " + std::to_string(grants_max) + " tasks with a request, which is its maximum"};
  }
  if (!live.is_connected) return {distance::slot, "is not connected"};
  if (grants_max == 0 && live.slots_free == 0) return {distance::slot, "has no free slot"};
  return {};
}

std::string summarize_gap(distance gap, const std::vector<resource_request>& variants) {
  if (gap == distance::lifetime) return "No matching worker has enough lifetime left for its run timeout.";
  if (gap == distance::size) return "No matching worker offers " + describe_requests(variants) + ".";
  if (gap == distance::slot) return "Waiting for a free slot on a worker that can run it.";
  if (gap == distance::none) return "About to be assigned: a worker has room for " + describe_requests(variants) + ".";
  return "Waiting for resources: " + describe_requests(variants) + ".";
}

std::string describe_overtaking(const table_reader& tables, const v1::Signature& signature) {
  const std::string name = signature.queue().empty() ? std::string{default_queue} : signature.queue();
  const auto queue = views::read_record<v1::Queue>(tables, table::limit, queue_settings_row(name));
  return "Smaller tasks may overtake it until it has waited " +
         format_duration_ms(bounds_of(queue.value_or(v1::Queue{})).reserve_after_ms) +
         "; then a worker is reserved for it, unless they have a higher priority.";
}

}  // namespace

std::optional<bool> explain_resources(const table_reader& tables, task_id id, const v1::TaskStatus& status,
                                      const std::function<worker_liveness(worker_id)>& liveness,
                                      std::int64_t now_unix_ms, v1::ExplainTaskResponse& answer) {
  const auto spec = views::read_spec_without_payload(tables, id.value);
  const auto signature = views::read_signature(tables, status.signature_id());
  if (!spec || !signature || (!has_worker_needs(*spec) && spec->timeouts().run_ms() == 0)) return std::nullopt;
  const auto variants = parse_requests(*spec, status.is_array() ? 0 : status.failures());
  if (!variants) return std::nullopt;  // its items fill in the templates
  const std::int64_t run_ms = spec->timeouts().run_ms();
  const waiting_task task{id, *variants, run_ms == 0 ? 0 : now_unix_ms + run_ms};
  const auto reservations = views::read_worker_reservations(tables);
  std::vector<worker_verdict> verdicts;
  std::string reserved_name;
  scan_records<v1::Worker>(tables, table::worker, [&](const v1::Worker& worker) {
    if (worker.state() != v1::WORKER_STATE_ACTIVE || !views::serves_but_for_resources(worker, *signature)) return true;
    const std::uint64_t reserved_for = reservations.contains(worker.id()) ? reservations.at(worker.id()) : 0;
    if (reserved_for == id.value) reserved_name = worker.spec().name();
    const worker_liveness live = liveness ? liveness({worker.id()}) : worker_liveness{};
    worker_verdict& verdict = verdicts.emplace_back(judge_worker(tables, worker, task, reserved_for, live));
    if (!verdict.detail.empty()) verdict.detail = "Worker '" + worker.spec().name() + "' " + verdict.detail + ".";
    return true;
  });
  if (verdicts.empty() && spec->required_worker_id() != 0) {
    answer.set_summary("It must run on " + to_string(worker_id{spec->required_worker_id()}) +
                       " (same_worker_as), which is not active or does not match its other requirements.");
    return false;
  }
  std::ranges::stable_sort(verdicts, {}, &worker_verdict::gap);
  if (verdicts.empty()) {
    if (!variants->empty()) answer.add_details("It also asks for " + describe_requests(*variants) + ".");
    return std::nullopt;
  }
  const distance gap = verdicts.front().gap;
  const bool has_say = spec->required_worker_id() != 0 || verdicts.back().gap == distance::lifetime;
  if (variants->empty() && (!has_say || gap == distance::none)) return std::nullopt;
  answer.set_summary(summarize_gap(gap, *variants));
  if (gap == distance::none) return true;
  verdicts.resize(std::min(verdicts.size(), explained_workers_max));
  for (const worker_verdict& verdict : verdicts) answer.add_details(verdict.detail);
  if (!reserved_name.empty()) {
    answer.add_details("Worker '" + reserved_name + "' is reserved for it.");
  } else if (gap == distance::room) {
    answer.add_details(describe_overtaking(tables, *signature));
  }
  return false;
}

}  // namespace hive::core
