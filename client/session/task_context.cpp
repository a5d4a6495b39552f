#include <utility>

#include "client/network/forks.hpp"
#include "client/session/worker_session.hpp"

namespace hive {

task_outcome::task_outcome(const error& failure) : value_(task_failure{to_string(failure), true, {}, {}}) {
  switch (failure.code) {
    case errc::invalid_argument:
    case errc::not_found:
    case errc::already_exists:
    case errc::failed_precondition:
    case errc::permission_denied:
      std::get<task_failure>(value_).is_retryable = false;
      break;
    default:
      break;
  }
}

task_context::task_context(worker_session& session, std::shared_ptr<running_task> task)
    : session_(session), task_(std::move(task)) {}

task_id task_context::id() const { return {task_->assignment.task_id()}; }
hive::attempt task_context::attempt() const { return {task_->assignment.attempt()}; }
const v1::TaskSpec& task_context::spec() const { return task_->assignment.spec(); }
const std::string& task_context::payload() const { return task_->assignment.spec().payload(); }
const std::string& task_context::step_name() const { return task_->assignment.step_name(); }
const std::string& task_context::item() const { return task_->assignment.item(); }
const std::string& task_context::item_text() const { return task_->assignment.item_text(); }
std::uint32_t task_context::item_index() const { return task_->assignment.item_index(); }
std::uint32_t task_context::item_count() const { return task_->assignment.item_count(); }

const google::protobuf::RepeatedPtrField<std::string>& task_context::withheld_variables() const {
  return task_->assignment.withheld_variables();
}

const google::protobuf::RepeatedPtrField<v1::StepInput>& task_context::inputs() const {
  return task_->assignment.inputs();
}

const v1::StepInput* task_context::input(std::string_view step_name) const {
  for (const auto& one : task_->assignment.inputs()) {
    if (one.step_name() == step_name) return &one;
  }
  return nullptr;
}

result<void> task_context::read_inputs(const std::function<void(const v1::StepInput&)>& visit) const {
  const auto& assignment = task_->assignment;
  int next = 0;
  for (; next < assignment.inputs_size() && !assignment.inputs(next).is_truncated(); ++next) {
    visit(assignment.inputs(next));
  }
  if (next == assignment.inputs_size() && assignment.inputs_omitted() == 0) return {};
  return session_.fetch_inputs(*task_, static_cast<std::uint32_t>(next), visit);
}

const v1::ResourceGrant& task_context::resources() const { return task_->assignment.grant(); }

void task_context::set_usage(std::uint64_t peak_memory_bytes, milliseconds cpu_time) {
  v1::ResourceUsage& usage = task_->usage.emplace();
  usage.set_peak_memory_bytes(peak_memory_bytes);
  usage.set_cpu_ms(cpu_time.count());
}

void task_context::progress(double fraction, std::string message) {
  refuse_forked_child();
  session_.report_progress(task_, fraction, std::move(message));
}

void task_context::log(v1::TaskLogChunk::Stream stream, std::string_view bytes) {
  refuse_forked_child();
  session_.report_log(task_, stream, bytes);
}

bool task_context::is_canceled() const {
  if (!task_->stop.stop_requested()) return false;
  task_->may_know_stop = true;
  return true;
}

std::stop_token task_context::cancel_token() const {
  task_->may_know_stop = true;
  return task_->stop.get_token();
}

bool task_context::is_time_over() const { return task_->cause == stop_cause::time_over; }
std::optional<std::chrono::steady_clock::time_point> task_context::deadline() const { return task_->deadline(); }

std::optional<std::chrono::system_clock::time_point> task_context::system_deadline() const {
  const auto steady = deadline();
  if (!steady) return std::nullopt;
  const auto left = *steady - std::chrono::steady_clock::now();
  return std::chrono::system_clock::now() + std::chrono::duration_cast<std::chrono::system_clock::duration>(left);
}

}  // namespace hive
