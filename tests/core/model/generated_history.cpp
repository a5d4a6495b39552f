#include "tests/core/model/generated_history.hpp"

#include <algorithm>
#include <stdexcept>

#include "base/schema_fields.hpp"
#include "core/queries/queries.hpp"
#include "core/records/revision.hpp"
#include "core/state/rules_level.hpp"
#include "core/tables/keys.hpp"
#include "tests/core/plans/flagged_plans.hpp"

namespace hive::test {
namespace {

/// Commands refer to recent records, which are more likely to be in progress.
constexpr std::uint32_t recent_tasks = 24;
constexpr std::uint32_t recent_plans = 4;

template <class Response>
Response require_answer(result<Response> answer) {
  if (!answer) throw std::runtime_error{"a query failed: " + answer.failure().message};
  return *std::move(answer);
}

template <class Records>
std::shared_ptr<const google::protobuf::Message> pick_record(random_source& random, const Records& records) {
  if (records.empty()) return nullptr;
  const auto index = static_cast<std::ptrdiff_t>(random.below(static_cast<std::uint64_t>(records.size())));
  return std::make_shared<typename Records::value_type>(*(records.begin() + index));
}

/// Reads a string or integer field by a path such as "status.attempt".
std::string field_text(const google::protobuf::Message& message, const std::string& path) {
  using descriptor = google::protobuf::FieldDescriptor;
  const std::size_t dot = path.find('.');
  const descriptor* const field = message.GetDescriptor()->FindFieldByName(path.substr(0, dot));
  if (field == nullptr) throw std::runtime_error{"the grammar names an unknown field: " + path};
  const auto& values = *message.GetReflection();
  switch (field->cpp_type()) {
    case descriptor::CPPTYPE_MESSAGE:
      return field_text(values.GetMessage(message, field), path.substr(dot + 1));
    case descriptor::CPPTYPE_UINT32:
      return std::to_string(values.GetUInt32(message, field));
    case descriptor::CPPTYPE_UINT64:
      return std::to_string(values.GetUInt64(message, field));
    case descriptor::CPPTYPE_INT64:
      return std::to_string(values.GetInt64(message, field));
    default:
      return values.GetString(message, field);
  }
}

}  // namespace

generated_history::generated_history(command_grammar& grammar, std::uint64_t seed) : grammar_(grammar), random_(seed) {
  if (!machine_.load(tables_)) throw std::runtime_error{"cannot load empty tables"};
}

v1::Command generated_history::generate() {
  const command_grammar::variables lookup = [this](const std::string& name) { return variable(name); };
  while (true) {
    picked_.clear();
    auto command = grammar_.generate(random_, machine_.rules_level(), lookup);
    if (!command) continue;
    set_plan_flags(*command);
    return *std::move(command);
  }
}

v1::Outcome generated_history::apply(const v1::Command& command) {
  core::effects ignored;
  v1::Outcome outcome = machine_.apply(command, tables_, ignored);
  machine_.flush(tables_);
  now_unix_ms_ = std::max(now_unix_ms_, command.time_unix_ms());
  if (outcome.status().code() != v1::ERROR_CODE_UNSPECIFIED || outcome.is_replay()) return outcome;
  succeeded_.insert(command.body_case());
  if (command.has_begin_plan()) staged_plan_ = outcome.id();
  if (command.has_commit_plan() || command.has_drop_plan()) staged_plan_ = 0;
  return outcome;
}

void generated_history::skip(const v1::Command& tick, std::string_view timer) {
  core::effects ignored;
  machine_.skip(tick, timer, tables_, ignored);
  machine_.flush(tables_);
}

std::optional<std::string> generated_history::variable(const std::string& name) {
  if (name == "now") return std::to_string(now_unix_ms_);
  if (name == "serial") return std::to_string(++serial_);
  if (name == "staged") return staged_plan_ == 0 ? std::nullopt : std::optional{std::to_string(staged_plan_)};
  if (name == "source_revision") {  // of the plan that the staged one runs again
    v1::PlanSpec staged;
    const auto row = tables_.get(core::table::plan, core::key{}.u64(staged_plan_));
    if (!row || !staged.ParseFromString(std::string{*row}) || staged.rerun_of_plan_id() == 0) return std::nullopt;
    return core::revision_of(tables_, core::table::plan_status, core::key{}.u64(staged.rerun_of_plan_id()));
  }
  const std::string kind = name.substr(0, name.find('.'));
  record& chosen = picked_[kind];
  if (!chosen) chosen = pick(kind);
  if (!chosen) return std::nullopt;
  return field_text(*chosen, name.substr(kind.size() + 1));
}

generated_history::record generated_history::pick(const std::string& kind) {
  const auto any = [](const v1::TaskStatus&) { return true; };
  if (kind == "task") return pick_task({}, any);
  if (kind == "ended")
    return pick_task({v1::TASK_STATE_COMPLETED, v1::TASK_STATE_FAILED, v1::TASK_STATE_CANCELED}, any);
  if (kind == "lease") {
    return pick_task({v1::TASK_STATE_LEASED, v1::TASK_STATE_RUNNING},
                     [](const v1::TaskStatus& status) { return status.worker_id() != 0; });
  }
  if (kind == "approval") {
    return pick_task({v1::TASK_STATE_BLOCKED},
                     [](const v1::TaskStatus& status) { return status.reason() == v1::REASON_WAITS_FOR_APPROVAL; });
  }
  if (kind == "blocked_step")
    return pick_task({v1::TASK_STATE_BLOCKED}, [](const v1::TaskStatus& status) { return status.has_rules(); });
  if (kind == "worker" || kind == "active_worker") {
    v1::ListWorkersRequest request;
    request.set_active_only(kind == "active_worker");
    return pick_record(random_, require_answer(core::list_workers(tables_, request)).workers());
  }
  if (kind == "schedule") return pick_record(random_, require_answer(core::list_schedules(tables_, {})).schedules());
  if (kind == "webhook") return pick_record(random_, require_answer(core::list_webhooks(tables_, {})).webhooks());
  if (kind == "bulk_change")
    return pick_record(random_, require_answer(core::list_bulk_changes(tables_, {})).changes());
  if (kind == "plan") {
    v1::ListPlansRequest request;
    request.set_limit(recent_plans);
    return pick_record(random_, require_answer(core::list_plans(tables_, request, now_unix_ms_)).plans());
  }
  if (kind == "error_group") {
    v1::ListTasksRequest request;
    request.set_limit(1);
    request.set_with_error_groups(true);
    return pick_record(random_, require_answer(core::list_tasks(tables_, request, now_unix_ms_)).error_groups());
  }
  throw std::runtime_error{"the grammar names an unknown rule or variable: " + kind};
}

generated_history::record generated_history::pick_task(const std::vector<v1::TaskState>& states,
                                                       bool (*accepts)(const v1::TaskStatus&)) {
  v1::ListTasksRequest request;
  for (const v1::TaskState state : states) request.add_states(state);
  request.set_limit(recent_tasks);
  request.set_newest_first(true);
  const auto listed = require_answer(core::list_tasks(tables_, request, now_unix_ms_));
  std::vector<const v1::Task*> accepted;
  for (const v1::Task& task : listed.tasks()) {
    if (accepts(task.status())) accepted.push_back(&task);
  }
  return accepted.empty() ? nullptr : std::make_shared<v1::Task>(*accepted[random_.below(accepted.size())]);
}

std::vector<std::uint32_t> known_levels() {
  std::vector<std::uint32_t> levels;
  for (std::uint32_t level = core::rules_level_min; level <= core::rules_level_max; ++level) levels.push_back(level);
  return levels;
}

v1::Command raise_command(std::uint32_t level) {
  v1::Command command;
  command.mutable_raise_rules()->set_level(level);
  return command;
}

std::vector<std::string> missing_commands(std::uint32_t level, const std::set<v1::Command::BodyCase>& succeeded) {
  const auto& bodies = *v1::Command::descriptor()->FindOneofByName("body");
  std::vector<std::string> missing;
  for (int i = 0; i < bodies.field_count(); ++i) {
    v1::Command command;
    v1::Command::GetReflection()->MutableMessage(&command, bodies.field(i));
    if (needed_level(command) > level) continue;
    if (!succeeded.contains(command.body_case())) missing.emplace_back(bodies.field(i)->name());
  }
  return missing;
}

}  // namespace hive::test
