#include "actors/senders/task_spans.hpp"

#include <algorithm>
#include <string>
#include <utility>

#include "base/ids.hpp"
#include "base/trace_context.hpp"

namespace hive {
namespace {

/// Of something that has no trace: as its whole, all parts of a plan have the same one.
trace_context trace_of(const v1::Task& task) {
  if (auto given = parse_trace_parent(task.spec().trace_parent())) return *std::move(given);
  const std::uint64_t whole = task.status().plan_id() != 0 ? task.status().plan_id() : task.id();
  return {derive_trace_id(whole, 0), {}};
}

std::string parent_of(const v1::Task& task, const trace_context& trace, std::uint32_t parent_reruns) {
  const std::uint64_t parent = task.array_task_id() != 0 ? task.array_task_id() : task.status().plan_id();
  if (parent != 0) return span_id_of(trace.trace_id, parent, parent_reruns, span_part::task);
  return trace.span_id == root_marker_of(trace.trace_id) ? std::string{} : trace.span_id;
}

std::string name_of(const v1::Task& task) {
  if (!task.step_name().empty()) return task.step_name();
  return task.spec().title().empty() ? task.spec().type() : task.spec().title();
}

v1::PastAttempt last_attempt(const v1::TaskStatus& status) {
  v1::PastAttempt last;
  last.set_attempt(status.attempt());
  last.set_worker_id(status.worker_id());
  last.set_queued_unix_ms(status.queued_unix_ms());
  last.set_leased_unix_ms(status.leased_unix_ms());
  last.set_started_unix_ms(status.started_unix_ms());
  last.set_ended_unix_ms(status.finished_unix_ms());
  if (status.state() == v1::TASK_STATE_FAILED) last.set_text(status.reason_text());
  return last;
}

class span_maker {
 public:
  span_maker(const v1::Task& task, std::vector<trace_span>& spans)
      : task_(task), trace_(trace_of(task)), spans_(spans) {}

  void add_task(std::uint32_t parent_reruns) {
    const v1::TaskStatus& status = task_.status();
    const std::int64_t begin = status.has_rerun() ? status.rerun().since_unix_ms() : status.created_unix_ms();
    trace_span& whole = add(status.rerun().count(), span_part::task, name_of(task_), begin, status.finished_unix_ms());
    whole.parent_id = parent_of(task_, trace_, parent_reruns);
    whole.attributes = {{"hive.task_id", to_string(task_id{task_.id()})}, {"hive.type", task_.spec().type()}};
    if (!status.created_by().empty()) whole.attributes.emplace_back("hive.created_by", status.created_by());
    whole.is_failed = status.state() == v1::TASK_STATE_FAILED;
    if (whole.is_failed) whole.message = status.reason_text();
  }

  /// `before`: the number of the attempt before it; 0: there was none.
  void add_attempt(const v1::PastAttempt& one, std::uint32_t before) {
    if (one.attempt() <= task_.status().rerun().after_attempt()) return;  // exported with an earlier run
    const std::int64_t ended = one.ended_unix_ms();
    const std::int64_t started = one.started_unix_ms() != 0 ? one.started_unix_ms() : ended;
    add_part(one.attempt(), span_part::wait, "wait", one.queued_unix_ms(), one.leased_unix_ms());
    add_part(one.attempt(), span_part::lease, "lease", one.leased_unix_ms(), started);
    if (one.started_unix_ms() == 0) return;
    trace_span& run = add(one.attempt(), span_part::run, "run", started, ended);
    run.attributes = {{"hive.attempt", std::to_string(one.attempt())},
                      {"hive.worker_id", to_string(worker_id{one.worker_id()})}};
    run.is_failed = !one.text().empty();
    run.message = one.text();
    if (before != 0) run.follows_id = span_id_of(trace_.trace_id, task_.id(), before, span_part::run);
  }

 private:
  void add_part(std::uint32_t attempt, span_part part, const char* name, std::int64_t begin, std::int64_t end) {
    if (begin != 0 && end > begin) add(attempt, part, name, begin, end);
  }
  trace_span& add(std::uint32_t attempt, span_part part, std::string name, std::int64_t begin, std::int64_t end) {
    trace_span& made = spans_.emplace_back();
    made.trace_id = trace_.trace_id;
    made.span_id = span_id_of(trace_.trace_id, task_.id(), attempt, part);
    made.parent_id = span_id_of(trace_.trace_id, task_.id(), task_.status().rerun().count(), span_part::task);
    made.trace_state = task_.spec().trace_state();
    made.name = std::move(name);
    made.begin_unix_ms = begin;
    made.end_unix_ms = std::max(begin, end);
    return made;
  }

  const v1::Task& task_;
  const trace_context trace_;
  std::vector<trace_span>& spans_;
};

}  // namespace

std::vector<trace_span> spans_of(const v1::Task& task, std::uint32_t parent_reruns) {
  std::vector<trace_span> spans;
  if (!trace_of(task).is_sampled) return spans;
  span_maker maker{task, spans};
  maker.add_task(parent_reruns);
  const v1::TaskStatus& status = task.status();
  if (status.is_plan_parent() || status.is_array()) return spans;
  std::uint32_t before = 0;
  for (const v1::PastAttempt& one : status.past_attempts()) {
    maker.add_attempt(one, before);
    before = one.attempt();
  }
  if (status.attempt() != before && status.leased_unix_ms() != 0) maker.add_attempt(last_attempt(status), before);
  return spans;
}

}  // namespace hive
