#include <algorithm>
#include <array>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "core/expr/expression.hpp"
#include "core/expr/file_value.hpp"
#include "core/expr/json.hpp"
#include "core/files/cache_warnings.hpp"
#include "core/files/declared_files.hpp"
#include "core/files/result_files.hpp"
#include "core/plans/plan_changes.hpp"
#include "core/scope/array_rows.hpp"
#include "core/scope/fingerprints.hpp"
#include "core/scope/plan_scope.hpp"
#include "core/scope/step_output.hpp"
#include "core/steps/step_values.hpp"
#include "core/tasks/task_rows.hpp"

namespace hive::core {
namespace {

constexpr std::uint64_t work_of_a_step = 10;

/// What a step printed; of a step with items, the list of what each printed.
result<expr::value> output_of(plan_scope& scope, const std::string& name, bool is_array, expr::budget& cost) {
  const std::array<std::string, 3> path{"steps", name, is_array ? "results" : "output"};
  auto found = scope.find(path, cost);
  if (!found) return found.failure();
  if (!is_array) return std::move(found->what);
  expr::list outputs;
  for (const expr::value& record : found->what.as_list()) {
    outputs.push_back(record.member("output"));
    if (outputs.back().is_unreadable()) return error{errc::invalid_argument, outputs.back().why_unreadable(), {}};
  }
  return expr::value{std::move(outputs)};
}

/// Nothing if an output cannot be read, or they are too large together.
std::optional<std::string> last_outputs(const context& on, const plan_record& plan, expr::budget& cost) {
  plan_scope scope{on.tables, {plan.id, plan.spec, plan.status}, on.now, &on.state.signatures};
  expr::map outputs;
  std::uint64_t bytes = 0;
  std::vector<std::uint32_t> dependents;
  for (std::uint32_t index = 0; index < plan.spec.step_count() - plan.status.finally_steps(); ++index) {
    if (!cost.spend(1)) return std::nullopt;
    if (is_fingerprint_step(plan.status, index) || read_dependents(on, plan, {index}, 0, dependents)) continue;
    const std::string name = require_plan_step(on, plan.id, index).name();
    auto output = output_of(scope, name, require_step(on, step_task(plan, index)).is_array(), cost);
    if (!output || !cost.spend(work_of_a_step)) return std::nullopt;
    bytes += output->bytes();
    if (!cost.has_room(bytes)) return std::nullopt;
    outputs[name] = *std::move(output);
  }
  std::string json = expr::write_json(expr::value{std::move(outputs)});
  if (json.size() > on.state.limits.payload_bytes_max) return std::nullopt;
  return json;
}

/// Returns the result of `from`. Its cache warnings go with it, and join those of earlier rounds.
v1::TaskResult copy_payload(context& on, task_id from, task_id to, v1::TaskStatus& status) {
  v1::TaskResult source = load_result(on, from).value_or(v1::TaskResult{});
  put_result(on, to, status, source.payload(), source.content_type());
  if (const auto maker = load_status(on, from))
    collect_cache_warnings(on, from, *maker, *status.mutable_cache_warnings());
  return source;
}

/// Whether the output comes only from arrays of sub-plans. Each item that has files there has passed all its steps.
bool is_gathered_from_sub_plans(const context& on, const plan_record& plan, const std::string& output) {
  const auto parsed = expr::expression::parse(output);
  if (!parsed) return false;
  return std::ranges::all_of(parsed->references(), [&](const std::vector<std::string>& path) {
    if (path.size() < 2 || path[0] != "steps") return false;
    const auto row = on.tables.get(table::plan_step_name, step_name_key(plan.id, path[1]));
    if (!row) return false;
    const std::uint32_t index = read_u32(*row, 0);
    const std::uint64_t array = require_step(on, step_task(plan, index)).array_id();
    return array != 0 && read_array(on.tables, array).completed() != 0 &&
           require_plan_step(on, plan.id, index).sub_plan() != 0;
  });
}

}  // namespace

void put_default_result(context& on, const plan_record& plan, v1::TaskStatus& parent) {
  expr::budget cost;
  const std::optional<std::string> json = last_outputs(on, plan, cost);
  on.work_done += cost.work_done;
  put_result(on, plan.id, parent, json.value_or("null"), json ? "application/json" : omitted_result_type);
}

result<void> put_plan_outputs(context& on, const plan_record& plan, v1::TaskStatus& parent) {
  google::protobuf::RepeatedPtrField<v1::NamedFile> files;
  step_values values{on, plan};
  for (const v1::Label& output : plan.spec.outputs()) {
    if (plan.status.state() == v1::PLAN_STATE_FAILED && !is_gathered_from_sub_plans(on, plan, output.value())) continue;
    const auto json = values.evaluate_json(output.value());
    if (!json) return error{json.failure().code, "outputs." + output.key() + ": " + json.failure().message, {}};
    expr::budget cost;
    const auto value = expr::read_json(*json, cost);
    if (value && value->is_null()) continue;
    if (!value || !value->member("$file").is_string() || !value->member("bytes").is_int())
      return error{errc::invalid_argument, "outputs." + output.key() + " is not a file", {}};
    v1::NamedFile& file = *files.Add();
    file.set_name(output.key());
    file.set_file_name(expr::file_name_of(*value));
    file.mutable_file()->set_tree(value->member("$file").as_string());
    file.mutable_file()->set_bytes(static_cast<std::uint64_t>(value->member("bytes").as_int()));
  }
  if (files.empty()) return {};
  const result<void> stored = store_outputs(on, plan.id, parent, std::move(files));
  return stored ? stored : error{errc::not_found, stored.failure().field + ": " + stored.failure().message, {}};
}

void copy_result(context& on, task_id from, task_id to, v1::TaskStatus& status) {
  put_result_files(on, to, status, copy_payload(on, from, to, status).files());
}

result<void> take_sub_plan_result(context& on, plan_id from, task_id to, v1::TaskStatus& status) {
  result<void> stored = store_outputs(on, to, status, copy_payload(on, from, to, status).files());
  if (!stored) put_result_files(on, to, status, {});  // releases those of an earlier attempt
  return stored;
}

}  // namespace hive::core
