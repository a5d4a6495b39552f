#include "core/records/record_reader.hpp"

#include <google/protobuf/io/coded_stream.h>
#include <google/protobuf/wire_format_lite.h>

#include "base/text.hpp"
#include "core/records/spec_rows.hpp"
#include "hive/v1/array.pb.h"

namespace hive::core::views {
namespace {

std::string lower_without(std::string_view name, std::string_view prefix) {
  return to_lower(name.substr(name.starts_with(prefix) ? prefix.size() : 0));
}

using google::protobuf::io::CodedInputStream;

CodedInputStream stream_of(std::string_view bytes) {
  return CodedInputStream{reinterpret_cast<const std::uint8_t*>(bytes.data()), static_cast<int>(bytes.size())};
}

/// Items without a spec of their own have the one that all of their array share.
std::optional<v1::TaskSpec> read_spec_of_item(const table_reader& tables, std::uint64_t id) {
  const auto status = read_status(tables, id);
  return status && is_item(*status) ? read_shared_spec(tables, status->array_id()) : std::nullopt;
}

}  // namespace

std::string_view find_payload(std::string_view row) {
  using google::protobuf::internal::WireFormatLite;
  CodedInputStream in = stream_of(row);
  // Fields are written in the order of their numbers.
  for (int begin = 0; const std::uint32_t tag = in.ReadTag(); begin = in.CurrentPosition()) {
    const int field = WireFormatLite::GetTagFieldNumber(tag);
    if (field > v1::TaskSpec::kPayloadFieldNumber || !WireFormatLite::SkipField(&in, tag)) return {};
    if (field == v1::TaskSpec::kPayloadFieldNumber)
      return row.substr(static_cast<std::size_t>(begin), static_cast<std::size_t>(in.CurrentPosition() - begin));
  }
  return {};
}

bool read_spec_into(const table_reader& tables, std::uint64_t id, v1::TaskSpec& spec) {
  const key at = key{}.u64(id);
  const auto row = tables.get(table::task_spec, at);
  if (!row) {
    auto shared = read_spec_of_item(tables, id);
    if (shared) spec = *std::move(shared);
    return shared.has_value();
  }
  parse_row(table::task_spec, *row, spec);
  if (!spec.payload().empty() || find_payload(*row) != payload_mark) return true;
  const auto payload = tables.get(table::task_payload, at);
  if (!payload) throw broken_invariant{to_string(task_id{id}) + " has lost its payload"};
  spec.mutable_payload()->assign(*payload);
  return true;
}

std::optional<v1::TaskSpec> read_spec(const table_reader& tables, std::uint64_t id) {
  std::optional<v1::TaskSpec> spec{std::in_place};
  if (!read_spec_into(tables, id, *spec)) spec.reset();
  return spec;
}

std::optional<v1::TaskSpec> read_spec_without_payload(const table_reader& tables, std::uint64_t id) {
  const auto row = tables.get(table::task_spec, key{}.u64(id));
  if (!row) {
    auto shared = read_spec_of_item(tables, id);
    if (shared) shared->clear_payload();
    return shared;
  }
  const std::string_view payload = find_payload(*row);
  const auto before = static_cast<std::size_t>(payload.empty() ? 0 : payload.data() - row->data());
  v1::TaskSpec spec;
  for (const std::string_view part : {row->substr(0, before), row->substr(before + payload.size())}) {
    CodedInputStream in = stream_of(part);
    if (!spec.MergeFromCodedStream(&in) || !in.ConsumedEntireMessage())
      throw table_error(errc::data_loss, "table task_spec: a record cannot be parsed");
  }
  return spec;
}

std::string name_of(v1::TaskState state) { return lower_without(v1::TaskState_Name(state), "TASK_STATE_"); }
std::string name_of(v1::Reason reason) { return lower_without(v1::Reason_Name(reason), "REASON_"); }
std::string name_of(v1::PlanState state) { return lower_without(v1::PlanState_Name(state), "PLAN_STATE_"); }
std::string name_of(v1::WorkerState state) { return lower_without(v1::WorkerState_Name(state), "WORKER_STATE_"); }

bool is_final_state(v1::TaskState state) { return state >= v1::TASK_STATE_COMPLETED; }
bool is_final_state(v1::PlanState state) {
  return state == v1::PLAN_STATE_COMPLETED || state == v1::PLAN_STATE_FAILED || state == v1::PLAN_STATE_CANCELED;
}

bool is_visible_plan(const v1::PlanStatus& status) {
  return status.state() != v1::PLAN_STATE_STAGED && status.sweep() != v1::PlanStatus::SWEEP_DROP &&
         status.sweep() != v1::PlanStatus::SWEEP_PURGE;
}

bool is_visible_task(const table_reader& tables, std::uint64_t id, const v1::TaskStatus& status) {
  if (status.plan_id() != 0) {
    const auto plan = read_plan_status(tables, status.plan_id());
    return plan && is_visible_plan(*plan);
  }
  if (is_item(status)) {
    const auto array = read_record<v1::Array>(tables, table::array, key{}.u64(status.array_id()));
    return array && array->sweep() != v1::Array::SWEEP_PURGE;
  }
  if (!status.is_plan_parent()) return true;
  const auto plan = read_plan_status(tables, id);
  return !plan || plan->sweep() != v1::PlanStatus::SWEEP_PURGE;
}

error no_such_task(task_id id) {
  return {errc::not_found, to_string(id) + " does not exist, or its retention has ended", "task_id"};
}

error no_such_plan(plan_id id) {
  return {errc::not_found, "there is no plan with the parent " + to_string(id), "plan_id"};
}

result<std::uint32_t> checked_limit(std::uint32_t limit, std::uint32_t standard, std::uint32_t limit_max,
                                    const std::string& field) {
  if (limit == 0) return standard;
  if (limit <= limit_max) return limit;
  return error{errc::invalid_argument,
               field + " must be between 1 and " + std::to_string(limit_max) + ", but is " + std::to_string(limit),
               field};
}

v1::StepView make_step_view(std::uint64_t id, const v1::PlanStep& step, const v1::TaskSpec& spec,
                            const v1::TaskStatus& status) {
  v1::StepView view;
  view.set_name(step.name());
  view.set_task_id(id);
  view.set_index(status.step_index());
  view.set_state(status.state());
  view.set_reason(status.reason());
  view.set_reason_text(status.reason_text());
  view.set_attempt(status.attempt());
  view.set_worker_id(status.worker_id());
  view.set_started_unix_ms(status.started_unix_ms());
  view.set_finished_unix_ms(status.finished_unix_ms());
  view.set_unmet_needs(status.unmet_needs());
  view.set_type(spec.type());
  view.set_title(spec.title());
  view.set_position(step.position());
  view.set_progress_ppm(status.progress_ppm());
  if (status.has_ran_ms()) view.set_ran_ms(status.ran_ms());
  view.set_condition(step.condition());
  view.set_trigger(step.trigger());
  view.set_sub_plan_id(status.sub_plan().plan_id());
  view.set_reused_task_id(status.reused_task_id());
  if (!step.wait().signal().empty()) view.set_signal(step.wait().signal());
  view.set_is_finally(step.is_finally());
  return view;
}

}  // namespace hive::core::views
