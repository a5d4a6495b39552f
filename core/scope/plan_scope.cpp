#include "core/scope/plan_scope.hpp"

#include <algorithm>
#include <map>

#include "base/argument_limits.hpp"
#include "base/text.hpp"
#include "core/expr/json.hpp"
#include "core/expr/spelling.hpp"
#include "core/plan_validation/expression_names.hpp"
#include "core/records/plan_outcome.hpp"
#include "core/records/record_reader.hpp"
#include "core/scope/array_rows.hpp"
#include "core/scope/earlier_items.hpp"
#include "core/scope/item_names.hpp"
#include "core/scope/item_records.hpp"
#include "core/scope/parsed_arguments.hpp"
#include "core/scope/step_files_value.hpp"
#include "core/scope/step_output.hpp"
#include "core/validation/text_rules.hpp"

namespace hive::core {
namespace {

constexpr std::size_t failed_steps_max = 1'000;
constexpr std::uint64_t work_a_name = 20;  // its record is read
constexpr std::uint64_t work_an_item = 4;  // of those that follow one another

error no_such_name(std::span<const std::string> path) {
  std::string name;
  for (const std::string& part : path) name += (name.empty() ? "" : ".") + part;
  return {errc::not_found, "there is no " + name, {}};
}

expr::value with_spellings(const expr::value& parameters, const v1::PlanSpec& plan) {
  if (plan.number_spellings().empty() || !parameters.is_map()) return parameters;
  std::map<std::string, expr::spellings> by_name;
  for (const v1::Label& spelling : plan.number_spellings()) by_name[spelling.key()].add(spelling.value());
  expr::map spelled = parameters.as_map();
  for (auto& [name, value] : spelled) value = by_name[name].applied_to(value);
  return spelled;
}

}  // namespace

v1::TaskStatus plan_scope::read_step_status(task_id id) const {
  auto status = views::read_status(tables_, id.value);
  if (!status) throw broken_invariant{"step " + hive::to_string(id) + " has no status"};
  return *std::move(status);
}

std::string plan_scope::name_of_step(std::uint32_t index) const {
  const auto step = views::read_step(tables_, plan_.id.value, index);
  return step ? step->name() : std::string{};
}

std::optional<v1::TaskResult> plan_scope::read_result(task_id id) const {
  return views::read_record<v1::TaskResult>(tables_, table::task_result, key{}.u64(id.value));
}

std::string plan_scope::type_of(const v1::TaskStatus& status) const {
  if (signatures_ != nullptr) return signatures_->at(status.signature_id()).record.type();
  const auto signature = views::read_signature(tables_, status.signature_id());
  return signature ? signature->type() : std::string{};
}

result<expr::scope::found> plan_scope::find(std::span<const std::string> path, expr::budget& cost) {
  // The records of a large list also reach later steps, as items and results.
  if (!plan_.spec.large_arguments().empty() || are_large_arguments(plan_.spec.arguments().size())) cost.widen();
  if (path.front() == "params") return find_parameter(path, cost);
  if (path.front() == "steps") return find_step(path, cost);
  if (path.front() == "plan") return find_plan(path, cost);
  if (item_ && path.front() == "item") return found{item_->first, 1};
  if (item_ && path.front() == "item_index") return found{std::int64_t{item_->second}, 1};
  if (item_ && array_ != 0 && path.front() == "item_name") return found{item_label(tables_, array_, item_->second), 1};
  return own_ != nullptr ? find_own(path, cost) : no_such_name(path.first(1));
}

result<expr::scope::found> plan_scope::find_own(std::span<const std::string> path, expr::budget& cost) const {
  const std::string& name = path.front();
  if (name == "round") return found{std::int64_t{own_->round()}, 1};
  if (name == "attempt") return found{std::int64_t{own_->attempt()}, 1};
  const bool is_last = name == "last";
  if (is_last && own_->round() == 0) return found{expr::value{}, path.size()};
  if (is_last && path.size() < 2) return found{expr::value{expr::map{{"round", std::int64_t{own_->round()} - 1}}}, 1};
  const std::string& field = is_last ? path[1] : name;
  if (field != "output" && field != "json" && field != "exit_code") return no_such_name(path);
  const std::size_t used = is_last ? 2 : 1;
  const auto left = own_->has_result() ? read_result(own_id_) : std::nullopt;
  if (!left) return found{expr::value{}, used};
  auto value = read_output(*left, type_of(*own_), field, cost);
  if (!value) return error{value.failure().code, field + " " + value.failure().message, {}};
  return found{*std::move(value), used};
}

result<expr::scope::found> plan_scope::find_parameter(std::span<const std::string> path, expr::budget& cost) {
  if (!parameters_) {
    const std::string& arguments = plan_.spec.arguments();
    auto parsed = expr::read_json(arguments.empty() ? "{}" : arguments, cost);
    if (!parsed) return parsed.failure();
    parameters_ = with_spellings(*parsed, plan_.spec);
  }
  for (int i = 0; i < plan_.spec.large_arguments_size(); ++i) {
    const std::string& name = plan_.spec.large_arguments(i).name();
    if ((path.size() > 1 && path[1] != name) || parameters_->as_map().contains(name)) continue;
    auto large = parse_large_argument(tables_, plan_.id.value, plan_.spec, i);
    if (!large) return large.failure();
    expr::map known = parameters_->as_map();
    known[name] = *std::move(large);
    parameters_ = std::move(known);
  }
  if (path.size() < 2) return found{*parameters_, 1};
  const auto& all = parameters_->as_map();
  const auto parameter = all.find(path[1]);
  if (parameter == all.end()) return no_such_name(path.first(2));
  return found{parameter->second, 2};
}

result<expr::scope::found> plan_scope::find_step(std::span<const std::string> path, expr::budget& cost) {
  if (path.size() < 2) return error{errc::invalid_argument, "steps needs a step name, as in steps.NAME.output", {}};
  const auto row = tables_.get(table::plan_step_name, key{}.u64(plan_.id.value).bytes(path[1]));
  if (!row) return no_such_name(path.first(2));
  const task_id id = task_id{plan_.spec.first_step_task_id() + read_u32(*row, 0)};
  const v1::TaskStatus status = read_step_status(id);
  if (path.size() > 2 && path[2] == "item") return find_earlier(path, status, cost);
  if (path.size() > 2 && path[2] == item_files_field) return find_item_files(path, id, status, cost);
  if (path.size() > 2) {
    auto field = field_of_step(status, id, path[2], cost);
    if (!field)
      return error{field.failure().code, "steps." + path[1] + "." + path[2] + " " + field.failure().message, {}};
    return found{*std::move(field), 3};
  }
  // As a whole it is a record of those fields that have a value. Output that is merely not JSON gives a null `json`.
  expr::map record;
  for (const std::string_view name : fields_of_step(status.is_array())) {
    auto field = field_of_step(status, id, name, cost);
    expr::value& member = record[std::string{name}];
    if (field) {
      member = *std::move(field);
    } else if (status.state() == v1::TASK_STATE_COMPLETED && (name != "json" || record["output"].is_unreadable())) {
      member = expr::value::unreadable("steps." + path[1] + "." + std::string{name} + " " + field.failure().message);
    }
  }
  return found{expr::value{std::move(record)}, 2};
}

result<expr::scope::found> plan_scope::find_earlier(std::span<const std::string> path, const v1::TaskStatus& source,
                                                    expr::budget& cost) const {
  constexpr std::size_t parts = 4;  // steps.NAME.item.FIELD
  if (!item_ || array_ == 0 || path.size() < parts) return no_such_name(path);
  if (!cost.spend(2 * work_a_name)) return expr::out_of_work(cost);
  const auto id = find_earlier_item(tables_, array_, item_->second, source);
  if (!id) return id.failure();
  const auto status = views::read_status(tables_, id->value);
  if (!status) return found{path[3] == "state" ? expr::value{"skipped"} : expr::value{}, path.size()};
  auto field = field_of_step(*status, *id, path[3], cost);
  if (!field)
    return error{field.failure().code, "steps." + path[1] + ".item." + path[3] + " " + field.failure().message, {}};
  return found{*std::move(field), parts};
}

result<expr::scope::found> plan_scope::find_item_files(std::span<const std::string> path, task_id id,
                                                       const v1::TaskStatus& source, expr::budget& cost) {
  constexpr std::size_t parts = 4;  // steps.NAME.item_files[ITEM]
  const std::string own = "steps." + path[1] + ".item_files";
  if (path.size() < parts)
    return error{errc::invalid_argument, own + " needs the name of an item, as in " + own + "[item.id]", {}};
  if (!cost.spend(2 * work_a_name)) return expr::out_of_work(cost);
  // The status of a step that has not ended gives a null for each declared output.
  const auto nulls = files_of_step(tables_, id, {}, cost);
  if (!nulls) return nulls.failure();
  const std::uint64_t array = source.array_id();
  if (array == 0) return found{*nulls, parts};  // the step was skipped
  const v1::Array row = read_array(tables_, array);
  const auto index =
      row.has_names() ? name_reader{tables_, array}.find(path[3], row.count()) : parse_number<std::uint32_t>(path[3]);
  if (!index || *index >= row.count()) {
    return error{errc::not_found,
                 "step " + in_quotes(path[1]) + " has no item " + in_quotes(path[3]) +
                     (row.has_names() || index ? "" : "; give that step a name_by, or use the item's index"),
                 {}};
  }
  const auto item = views::read_status(tables_, array + *index);
  if (!item || item->state() != v1::TASK_STATE_COMPLETED) return found{*nulls, parts};
  const auto made = files_of_step(tables_, task_id{array + *index}, *item, cost);
  if (!made) return made.failure();
  expr::map files = nulls->as_map();
  for (const auto& [name, file] : made->as_map()) files[name] = file;
  if (const std::string& carried = item->lineage().inputs().carried(); !carried.empty()) carried_.insert(carried);
  return found{expr::value{std::move(files)}, parts};
}

result<expr::value> plan_scope::field_of_step(const v1::TaskStatus& status, task_id id, std::string_view name,
                                              expr::budget& cost) const {
  if (name == "state") return expr::value{views::name_of(status.state())};
  if (name == "reason") {
    return status.reason() == v1::REASON_UNSPECIFIED ? expr::value{} : expr::value{views::name_of(status.reason())};
  }
  if (name == "attempt") return expr::value{std::int64_t{status.attempt()}};
  if (name == "files") return files_of_step(tables_, id, status, cost);
  if (status.is_array()) return field_of_array(status, name, cost);
  if (!views::is_final_state(status.state()) || !status.has_result()) return expr::value{};
  const auto left = read_result(id);
  return left ? read_output(*left, type_of(status), name, cost) : expr::value{};
}

result<expr::value> plan_scope::field_of_array(const v1::TaskStatus& status, std::string_view name,
                                               expr::budget& cost) const {
  const bool is_count = name == "count";
  if (status.array_id() == 0) return is_count ? expr::value{0} : expr::value{expr::list{}};  // it was skipped
  item_records records{tables_, status.array_id()};
  if (is_count) return expr::value{std::int64_t{records.count()}};
  expr::list list;
  std::uint64_t bytes = 0;
  const auto add = [&](expr::value one) {
    bytes += one.bytes();
    list.push_back(std::move(one));
    return cost.spend(work_an_item) && cost.has_room(bytes);
  };
  const auto too_much = [&] { return cost.work_left == 0 ? expr::out_of_work(cost) : expr::out_of_room(cost); };
  if (name == "failed_items") {
    for (auto at = find_item(tables_, status.array_id(), item_kind::bad); at;
         at = find_item(tables_, status.array_id(), item_kind::bad, *at + 1)) {
      if (!add(records.item(*at))) return too_much();
    }
    return expr::value{std::move(list)};
  }
  for (std::uint32_t index = 0; index < records.count(); ++index) {
    // Decoded outputs leave half of the room free, so that they never fail an expression that does not read them.
    const std::uint64_t half = expr::budget::live_bytes_max * cost.bytes_factor / 2;
    auto one = name == "items" ? result<expr::value>{records.item(index)}
                               : records.record(index, cost, half - std::min(half, bytes));
    if (!one) return one.failure();
    if (!add(*std::move(one))) return too_much();
  }
  return expr::value{std::move(list)};
}

result<expr::scope::found> plan_scope::find_plan(std::span<const std::string> path, expr::budget& cost) const {
  if (path.size() < 2) return error{errc::invalid_argument, "plan needs a field, as in plan.state", {}};
  const v1::PlanStatus& status = plan_.status;
  const std::string& name = path[1];
  if (name == "id") return found{hive::to_string(plan_.id), 2};
  if (name == "name") return found{plan_.spec.name(), 2};
  if (name == "state") return found{views::name_of(state_to_be(plan_.status)), 2};
  if (name == "failed_steps") return find_failed_steps(cost);
  if (name == "failed_count") return found{std::int64_t{bad_steps(plan_.status)}, 2};
  if (name == "started_ms") return found{std::int64_t{status.created_unix_ms()}, 2};
  if (name == "now_ms") return found{std::int64_t{now_unix_ms_}, 2};
  if (name == "labels") {
    if (!cost.spend(work_a_name)) return expr::out_of_work(cost);
    const v1::TaskSpec parent = views::read_spec_without_payload(tables_, plan_.id.value).value_or(v1::TaskSpec{});
    expr::map labels;
    for (const v1::Label& label : parent.labels()) labels[label.key()] = label.value();
    return found{std::move(labels), 2};
  }
  return no_such_name(path.first(2));
}

result<expr::scope::found> plan_scope::find_failed_steps(expr::budget& cost) const {
  expr::list names;
  const key first = key{}.u64(plan_.id.value);
  tables_.scan(table::plan_bad_step, first, [&](std::string_view at, std::string_view) {
    if (!at.starts_with(first.view()) || names.size() == failed_steps_max) return false;
    if (!cost.spend(work_a_name)) return false;
    names.emplace_back(name_of_step(read_u32(at, 8)));
    return true;
  });
  if (cost.work_left == 0) return expr::out_of_work(cost);
  return found{expr::value{std::move(names)}, 2};
}

}  // namespace hive::core
