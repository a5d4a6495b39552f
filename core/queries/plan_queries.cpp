#include <algorithm>
#include <limits>
#include <map>
#include <optional>

#include "base/text.hpp"
#include "core/listing/list_filter.hpp"
#include "core/listing/scope_view.hpp"
#include "core/plan_documents/document_rows.hpp"
#include "core/queries/page_size.hpp"
#include "core/queries/queries.hpp"
#include "core/records/argument_rows.hpp"
#include "core/records/record_reader.hpp"
#include "core/records/revision.hpp"
#include "core/scope/array_rows.hpp"
#include "core/scope/item_names.hpp"
#include "core/validation/text_rules.hpp"
#include "core/views/array_views.hpp"
#include "core/views/step_columns.hpp"
#include "core/views/work_counts.hpp"

namespace hive::core {

using namespace views;

namespace {

constexpr std::uint32_t critical_path_names_max = 1000;
constexpr int needs_shown_max = 10'000;
constexpr int unmet_shown_max = 1000;
constexpr std::uint64_t counted_rows_min = 256;
constexpr std::uint64_t plans_looked_at_max = 100'000;

// The tasks that workers hold, in order.
std::vector<std::uint64_t> held_tasks(const table_reader& tables) {
  std::vector<std::uint64_t> held;
  tables.scan(table::lease, "", [&](std::string_view entry, std::string_view) {
    held.push_back(read_u64(entry, 8));
    return true;
  });
  std::sort(held.begin(), held.end());
  return held;
}

/// Stops at `count_max`.
std::uint32_t count_indexed(const table_reader& tables, v1::TaskState state, std::uint64_t first, std::uint64_t end,
                            std::uint64_t count_max) {
  std::uint32_t count = 0;
  tables.scan(table::task_by_state, key{}.u8(static_cast<std::uint8_t>(state)).u64(first),
              [&](std::string_view entry, std::string_view) {
                if (static_cast<unsigned char>(entry[0]) != state || read_u64(entry, 1) >= end) return false;
                return ++count < count_max;
              });
  return count;
}

/// Nothing if the ready index has more than `rows_max` rows. An array among the `held` tasks has a row there, too.
std::optional<std::uint32_t> count_queued(const table_reader& tables, std::uint64_t first, std::uint64_t end,
                                          const std::vector<std::uint64_t>& held, std::uint64_t rows_max) {
  std::uint32_t count = 0;
  std::uint64_t rows = 0;
  tables.scan(table::ready, "", [&](std::string_view entry, std::string_view) {
    const std::uint64_t id = read_u64(entry, 8);
    if (id >= first && id < end && !std::binary_search(held.begin(), held.end(), id)) ++count;
    return ++rows <= rows_max;
  });
  return rows <= rows_max ? std::optional{count} : std::nullopt;
}

// Final steps are counted in the plan's status; scheduled ones, through their index; those that are held, through the
// leases (collected at the first need, for all plans of a call). The rest are blocked or queued. Either kind can be
// very many, so both are counted with a growing budget until one count ends.
void count_steps(const table_reader& tables, v1::Plan& plan, std::optional<std::vector<std::uint64_t>>& held) {
  auto& counts = *plan.mutable_steps_by_state();
  counts.Resize(v1::TaskState_ARRAYSIZE, 0);
  const auto& status = plan.status();
  counts[v1::TASK_STATE_COMPLETED] = status.steps_completed();
  counts[v1::TASK_STATE_FAILED] = status.steps_failed();
  counts[v1::TASK_STATE_CANCELED] = status.steps_canceled();
  counts[v1::TASK_STATE_SKIPPED] = status.steps_skipped();
  const std::uint32_t total = plan.spec().step_count();
  if (status.steps_final() >= total) return;
  const auto first = plan.spec().first_step_task_id();
  const auto end = first + total;
  std::uint32_t rest = total - status.steps_final();
  const auto set_count = [&](v1::TaskState state, std::uint32_t count) {
    counts[state] = count;
    rest -= std::min(rest, count);
  };
  set_count(v1::TASK_STATE_SCHEDULED, count_indexed(tables, v1::TASK_STATE_SCHEDULED, first, end, total));
  std::uint64_t budget = counted_rows_min;
  std::uint32_t blocked = count_indexed(tables, v1::TASK_STATE_BLOCKED, first, end, budget);
  std::optional<std::uint32_t> queued;
  while (blocked == budget) {
    if (!held) held = held_tasks(tables);
    queued = count_queued(tables, first, end, *held, budget);
    if (queued) break;
    budget *= 4;
    blocked = count_indexed(tables, v1::TASK_STATE_BLOCKED, first, end, budget);
  }
  set_count(queued ? v1::TASK_STATE_QUEUED : v1::TASK_STATE_BLOCKED, queued.value_or(blocked));
  if (rest == 0) return;
  if (!held) held = held_tasks(tables);
  for (auto task = std::lower_bound(held->begin(), held->end(), first); task != held->end() && *task < end; ++task) {
    const auto step = read_status(tables, *task);
    if (!step) continue;
    ++counts[step->state()];
    rest -= std::min(rest, 1U);
  }
  counts[queued ? v1::TASK_STATE_BLOCKED : v1::TASK_STATE_QUEUED] = rest;
}

std::optional<v1::Plan> read_visible_plan(const table_reader& tables, std::uint64_t id) {
  auto status = read_plan_status(tables, id);
  if (!status || !is_visible_plan(*status)) return std::nullopt;
  auto spec = read_plan(tables, id);
  if (!spec) return std::nullopt;
  v1::Plan plan;
  plan.set_id(id);
  *plan.mutable_spec() = *std::move(spec);
  *plan.mutable_status() = *std::move(status);
  plan.set_revision(revision_of(tables, table::plan_status, key{}.u64(id)));
  return plan;
}

// From the last completed step of the longest chain back along the need that decided each step's start.
void name_critical_path(const table_reader& tables, v1::Plan& plan) {
  std::vector<std::string> names;
  std::uint32_t at_plus_1 = plan.status().critical_path_step_plus_1();
  while (at_plus_1 != 0 && names.size() < critical_path_names_max) {
    const auto step = read_step(tables, plan.id(), at_plus_1 - 1);
    const auto status = read_status(tables, plan.spec().first_step_task_id() + at_plus_1 - 1);
    if (!step || !status) break;
    names.push_back(step->name());
    // Needs have smaller indices; anything else would not end.
    at_plus_1 = status->path_need_plus_1() < at_plus_1 ? status->path_need_plus_1() : 0;
  }
  const auto named = static_cast<std::uint32_t>(names.size());
  const std::uint32_t steps = plan.status().critical_path_steps();  // not counted in plans of before it was
  const std::uint32_t omitted = steps > named ? steps - named : 1;
  if (at_plus_1 != 0) plan.set_critical_path_omitted(omitted);
  for (auto name = names.rbegin(); name != names.rend(); ++name) plan.add_critical_path(std::move(*name));
}

// Names of steps, each looked up once.
class step_names {
 public:
  step_names(const table_reader& tables, std::uint64_t plan) : tables_(tables), plan_(plan) {}

  const std::string& at(std::uint32_t index) {
    const auto known = names_.find(index);
    if (known != names_.end()) return known->second;
    const auto step = read_step(tables_, plan_, index);
    return names_[index] = step ? step->name() : std::string{};
  }

 private:
  const table_reader& tables_;
  std::uint64_t plan_;
  std::map<std::uint32_t, std::string> names_;
};

void add_needs(const v1::PlanStep& step, step_names& names, v1::StepView& view) {
  std::size_t bytes = 0;
  for (int i = 0; i < std::min(step.needs_size(), needs_shown_max) && bytes < page_bytes_max; ++i) {
    const auto& name = names.at(step.needs(i));
    bytes += name.size();
    view.add_needs(name);
  }
  view.set_needs_omitted(static_cast<std::uint32_t>(step.needs_size() - view.needs_size()));
}

void add_steps(const table_reader& tables, const v1::Plan& plan, std::uint32_t offset, std::uint32_t limit,
               v1::GetPlanStatusResponse& response) {
  step_names names{tables, plan.id()};
  const auto total = plan.spec().step_count();
  std::size_t bytes = 0;
  std::uint32_t index = offset;
  for (; index < total && index - offset < limit; ++index) {
    if (index > offset && bytes >= page_bytes_max) break;
    const auto id = plan.spec().first_step_task_id() + index;
    const auto step = read_step(tables, plan.id(), index);
    const auto spec = read_spec_without_payload(tables, id);
    const auto status = read_status(tables, id);
    if (!step || !spec || !status) continue;
    auto view = make_step_view(id, *step, *spec, *status);
    if (auto items = read_item_counts(tables, *status)) *view.mutable_items() = *std::move(items);
    add_needs(*step, names, view);
    bytes += view.ByteSizeLong();
    *response.add_steps() = std::move(view);
  }
  response.set_next_steps_offset(index < total ? index : 0);
}

result<void> validate(const v1::ListPlansRequest& request) {
  for (int i = 0; i < request.states_size(); ++i) {
    const auto state = request.states(i);
    if (v1::PlanState_IsValid(state) && state != v1::PLAN_STATE_UNSPECIFIED) continue;
    return error{errc::invalid_argument, std::to_string(state) + " is not a plan state",
                 "states[" + std::to_string(i) + "]"};
  }
  return check_wanted_text(request.name_contains(), "name_contains");
}

bool is_wanted(const table_reader& tables, const v1::ListPlansRequest& request, const life_range& life,
               std::uint64_t id, const v1::PlanStatus& status) {
  const auto& states = request.states();
  if (!states.empty() && std::find(states.begin(), states.end(), status.state()) == states.end()) return false;
  if (!is_visible_plan(status) || !life.has(status)) return false;
  if (request.caller().has_scope() && !scope_view{tables, request.caller().scope()}.has_plan(id)) return false;
  if (request.name_contains().empty()) return true;
  const auto spec = read_plan(tables, id);
  return spec && contains_text(spec->name(), request.name_contains());
}

// The queued step that dispatch would take first: lowest (inverted priority, id).
std::optional<std::uint64_t> first_queued_step(const table_reader& tables, const v1::PlanSpec& plan) {
  const auto first = plan.first_step_task_id();
  const auto end = first + plan.step_count();
  std::uint64_t best_id = 0;
  std::uint32_t best_rank = std::numeric_limits<std::uint32_t>::max();
  const auto offer = [&](std::uint32_t rank, std::uint64_t id) {
    if (best_id != 0 && (rank > best_rank || (rank == best_rank && id > best_id))) return;
    best_rank = rank;
    best_id = id;
  };
  if (tables.size(table::ready) <= plan.step_count()) {
    tables.scan(table::ready, "", [&](std::string_view entry, std::string_view) {
      const auto id = read_u64(entry, 8);
      if (id >= first && id < end) offer(read_u32(entry, 4), id);
      return true;
    });
  } else {
    tables.scan(table::task_status, key{}.u64(first), [&](std::string_view entry, std::string_view value) {
      const auto id = read_u64(entry, 0);
      if (id >= end) return false;
      const auto status = parse_row<v1::TaskStatus>(table::task_status, value);
      if (status.state() != v1::TASK_STATE_QUEUED) return true;
      const key rank = key{}.inverted_priority(status.priority());
      offer(read_u32(rank.view(), 0), id);
      return true;
    });
  }
  return best_id == 0 ? std::nullopt : std::optional{best_id};
}

/// The id that a step or an item of this name would have; 0: none.
std::uint64_t id_by_name(const table_reader& tables, plan_id plan, const v1::PlanSpec& spec, std::string_view name) {
  const auto id_of = [&](std::string_view step) -> std::uint64_t {
    const auto index = tables.get(table::plan_step_name, key{}.u64(plan.value).bytes(step));
    return index ? spec.first_step_task_id() + read_u32(*index, 0) : 0;
  };
  if (const std::uint64_t id = id_of(name); id != 0) return id;
  if (const auto id = parse_task_id(name)) return id->value;
  if (!name.ends_with(']')) return 0;
  // The names of both steps and items can contain brackets.
  for (std::size_t open = name.find('['); open != std::string_view::npos; open = name.find('[', open + 1)) {
    const auto array = read_status(tables, id_of(name.substr(0, open)));
    if (!array || !read_item_counts(tables, *array)) continue;
    const v1::Array row = read_array(tables, array->array_id());
    const std::string_view label = name.substr(open + 1, name.size() - open - 2);
    const auto index = row.has_names() ? name_reader{tables, array->array_id()}.find(label, row.count())
                                       : parse_number<std::uint32_t>(label);
    if (index && *index < row.count()) return array->array_id() + *index;
  }
  return 0;
}

/// The failed step that the plan's reason names, or 0. The reason's code is "step=NAME", followed
/// by further codes after commas. A name can contain commas too.
std::uint64_t find_failed_step(const table_reader& tables, const v1::Plan& plan) {
  constexpr std::string_view mark = "step=";
  std::string_view name = plan.status().reason_text_wording().code();
  if (!name.starts_with(mark) || plan.status().state() == v1::PLAN_STATE_COMPLETED) return 0;
  name.remove_prefix(mark.size());
  for (std::size_t end = name.size(); end != std::string_view::npos; end = name.rfind(',')) {
    name = name.substr(0, end);
    const auto index = tables.get(table::plan_step_name, key{}.u64(plan.id()).bytes(name));
    if (!index) continue;
    const std::uint64_t id = plan.spec().first_step_task_id() + read_u32(*index, 0);
    if (const auto step = read_status(tables, id); step && step->state() == v1::TASK_STATE_FAILED) return id;
  }
  return 0;
}

}  // namespace

result<v1::GetPlanStatusResponse> get_plan_status(const table_reader& tables, const v1::GetPlanStatusRequest& request) {
  const std::uint32_t limit_max = request.with_columns() ? 20'000 : 1000;
  const auto limit = checked_limit(request.steps_limit(), limit_max, limit_max, "steps_limit");
  if (!limit) return limit.failure();
  auto plan = read_visible_plan(tables, request.plan_id());
  if (!plan) return no_such_plan(plan_id{request.plan_id()});
  v1::GetPlanStatusResponse response;
  if (request.with_columns()) {
    response.set_next_steps_offset(add_columns(tables, *plan, request, *limit, *response.mutable_columns()));
    if (request.steps_offset() != 0) return response;  // the first page has said the rest
  }
  std::optional<std::vector<std::uint64_t>> held;
  count_steps(tables, *plan, held);
  name_critical_path(tables, *plan);
  plan->set_failed_step_task_id(find_failed_step(tables, *plan));
  if (request.with_parameters()) {
    v1::PlanSpec& spec = *plan->mutable_spec();
    restore_large_arguments(tables, plan->id(), spec);
    if (const auto own = read_document_part(tables, root_of(plan->id(), spec), spec.document_number(), 0))
      *response.mutable_parameters() = own->head().parameters();
  }
  if (request.with_work()) add_work_counts(tables, *plan, response);
  if (request.with_steps()) add_steps(tables, *plan, request.steps_offset(), *limit, response);
  *response.mutable_plan() = *std::move(plan);
  return response;
}

result<v1::ListPlansResponse> list_plans(const table_reader& tables, const v1::ListPlansRequest& request,
                                         std::int64_t now_unix_ms) {
  const auto limit = checked_limit(request.limit(), 100, 1000);
  if (!limit) return limit.failure();
  if (auto checked = validate(request); !checked) return checked.failure();
  v1::ListPlansResponse response;
  const life_range life{request, now_unix_ms};
  std::vector<std::uint64_t> ids;
  std::uint64_t looked_at = 0;
  std::uint64_t position = 0;
  const auto visit = [&](std::string_view entry, std::string_view value) {
    if (ids.size() == *limit || looked_at == plans_looked_at_max) {
      response.set_next_before_id(position);
      return false;
    }
    ++looked_at;
    position = read_u64(entry, 0);
    v1::PlanStatus status;
    if (!status.ParseFromArray(value.data(), static_cast<int>(value.size()))) {
      throw table_error(errc::data_loss, "table plan_status: a record cannot be parsed");
    }
    if (is_wanted(tables, request, life, position, status)) ids.push_back(position);
    return true;
  };
  if (request.oldest_first()) {
    if (request.before_id() != ~std::uint64_t{0})
      tables.scan(table::plan_status, key{}.u64(request.before_id() + 1), visit);
  } else {
    key before;
    if (request.before_id() != 0) before.u64(request.before_id());
    tables.scan_back(table::plan_status, before, visit);
  }
  std::optional<std::vector<std::uint64_t>> held;
  for (const auto id : ids) {
    auto plan = read_visible_plan(tables, id);
    if (!plan) continue;
    count_steps(tables, *plan, held);
    plan->mutable_spec()->clear_arguments();
    *response.add_plans() = *std::move(plan);
  }
  return response;
}

result<v1::GetNextStepResponse> get_next_step(const table_reader& tables, plan_id plan) {
  const auto found = read_visible_plan(tables, plan.value);
  if (!found) return no_such_plan(plan);
  v1::GetNextStepResponse response;
  if (found->status().state() != v1::PLAN_STATE_RUNNING) return response;
  const auto id = first_queued_step(tables, found->spec());
  if (!id) return response;
  const auto status = read_status(tables, *id);
  const auto spec = read_spec_without_payload(tables, *id);
  const auto step = status ? read_step(tables, plan.value, status->step_index()) : std::nullopt;
  if (!status || !spec || !step) return response;
  *response.mutable_step() = make_step_view(*id, *step, *spec, *status);
  step_names names{tables, plan.value};
  add_needs(*step, names, *response.mutable_step());
  return response;
}

result<task_id> find_step(const table_reader& tables, plan_id plan, const std::string& name) {
  const auto spec = read_plan(tables, plan.value);
  const auto plan_status = read_plan_status(tables, plan.value);
  if (!spec || !plan_status || !is_visible_plan(*plan_status)) return no_such_plan(plan);
  const task_id id{id_by_name(tables, plan, *spec, name)};
  if (const auto status = read_status(tables, id.value); status && status->plan_id() == plan.value) return id;
  return error{errc::not_found,
               (name.ends_with(']') ? "the plan has started no item " : "the plan has no step ") + in_quotes(name),
               "step"};
}

result<task_id> find_approval(const table_reader& tables, plan_id plan, const std::string& name) {
  auto id = find_step(tables, plan, name);
  if (!id) return id;
  const v1::TaskStatus status = read_status(tables, id->value).value_or(v1::TaskStatus{});
  const v1::PlanStep step = read_step(tables, plan.value, status.step_index()).value_or(v1::PlanStep{});
  const auto refusal = [&](const std::string& why) {
    return error{errc::failed_precondition, in_quotes(step.name()) + " " + why, "step"};
  };
  if (!step.wait().is_approval()) return refusal("is not an approval step");
  if (status.is_array()) return refusal("has items; answer each one separately, as in " + step.name() + "[0]");
  const bool is_early = status.state() == v1::TASK_STATE_BLOCKED && status.reason() != v1::REASON_WAITS_FOR_APPROVAL;
  if (!is_early || step.wait().allows_early_answer()) return id;
  if (status.reason() == v1::REASON_PLAN_PAUSED) return refusal("cannot be answered until its plan is resumed");
  return refusal("is not waiting for an answer yet; set `early: true` on the step to answer in advance");
}

result<v1::CheckDependenciesResponse> check_dependencies(const table_reader& tables, task_id step) {
  const auto status = read_status(tables, step.value);
  if (!status || !is_visible_task(tables, step.value, *status)) return no_such_task(step);
  if (status->plan_id() == 0) {
    return error{errc::failed_precondition, to_string(step) + " is not a step of a plan", "task_id"};
  }
  v1::CheckDependenciesResponse response;
  const auto record = read_step(tables, status->plan_id(), status->step_index());
  const auto plan = read_plan(tables, status->plan_id());
  if (!record || !plan) return no_such_task(step);
  const auto plan_status = read_plan_status(tables, status->plan_id());
  const bool has_rules = plan_status && plan_status->has_rules();
  for (const auto need : record->needs()) {
    const auto id = plan->first_step_task_id() + need;
    const auto need_status = read_status(tables, id);
    if (need_status &&
        (need_status->state() == v1::TASK_STATE_COMPLETED || (has_rules && is_final_state(need_status->state())))) {
      continue;
    }
    response.set_unmet_count(response.unmet_count() + 1);
    if (!need_status || response.unmet_size() == unmet_shown_max) continue;
    const auto need_step = read_step(tables, status->plan_id(), need);
    const auto need_spec = read_spec_without_payload(tables, id);
    if (need_step && need_spec) *response.add_unmet() = make_step_view(id, *need_step, *need_spec, *need_status);
  }
  response.set_is_satisfied(response.unmet_count() == 0);
  return response;
}

}  // namespace hive::core
