#include "core/scope/fingerprints.hpp"

#include <algorithm>
#include <list>
#include <utility>

#include "core/expr/json.hpp"
#include "core/plan_validation/fingerprint_step.hpp"
#include "core/records/lineage_digest.hpp"
#include "core/records/record_reader.hpp"
#include "core/scope/array_rows.hpp"
#include "core/scope/carried_inputs.hpp"

namespace hive::core {
namespace {

struct remembered_list {
  std::string digest;
  std::size_t bytes = 0;
  std::shared_ptr<const input_index> index;
};

/// Null if the list's step has been purged. What a thread remembers must not change that answer.
std::shared_ptr<const input_index> load_input_index(const table_reader& tables, const v1::FingerprintList& list) {
  constexpr std::size_t lists_max = 256;
  constexpr std::size_t bytes_max = 32U << 20U;
  thread_local std::list<remembered_list> recent;  // the most recently used first
  thread_local std::size_t bytes = 0;
  if (!tables.get(table::task_status, key{}.u64(list.task_id()))) return nullptr;
  if (const auto found = std::ranges::find(recent, list.digest(), &remembered_list::digest); found != recent.end()) {
    recent.splice(recent.begin(), recent, found);
    return found->index;
  }
  const auto spec = views::read_spec(tables, list.task_id());
  if (!spec) throw broken_invariant{"task " + std::to_string(list.task_id()) + " has lost its fingerprints"};
  bytes += spec->payload().size();
  for (; !recent.empty() && (bytes > bytes_max || recent.size() == lists_max); recent.pop_back())
    bytes -= recent.back().bytes;
  recent.push_front(
      {list.digest(), spec->payload().size(), std::make_shared<const input_index>(read_input_list(spec->payload()))});
  return recent.front().index;
}

}  // namespace

known_inputs::known_inputs(const table_reader& tables, const v1::PlanStatus& plan) {
  for (const v1::FingerprintList& list : plan.fingerprints().lists()) {
    if (auto index = load_input_index(tables, list)) lists_.insert(lists_.begin(), std::move(index));
  }
}

known_inputs::known_inputs(const table_reader& tables, std::uint64_t plan)
    : known_inputs(tables, views::read_plan_status(tables, plan).value_or(v1::PlanStatus{})) {}

const external_input* known_inputs::at(std::string_view location) const {
  for (const auto& list : lists_) {
    if (const external_input* const found = list->at(location)) return found;
  }
  return nullptr;
}

bool known_inputs::has(const external_input& input) const {
  const external_input* const found = at(input.location);
  return found != nullptr && (found->is_by_content || !input.is_by_content) && (found->is_listed || !input.is_listed) &&
         (!found->is_old || input.is_old);
}

bool known_inputs::covers(std::string_view location) const {
  return std::ranges::any_of(find_in(location), [&](const external_input& one) { return one.contains(location); });
}

// NOLINTNEXTLINE(misc-no-recursion): the depth of a value is bounded
std::string known_inputs::find_uncovered(const expr::value& value) const {
  if (value.is_string())
    return location_fault(value.as_string()).empty() && !covers(value.as_string()) ? value.as_string() : "";
  expr::list parts = value.is_list() ? value.as_list() : expr::list{};
  if (value.is_map()) {
    for (const auto& member : value.as_map()) parts.push_back(member.second);
  }
  for (const expr::value& part : parts) {
    if (std::string found = find_uncovered(part); !found.empty()) return found;
  }
  return {};
}

input_list known_inputs::find_in(std::string_view text) const {
  input_list found;
  for (const auto& list : lists_) {
    const auto first = static_cast<std::ptrdiff_t>(found.size());
    list->find_in(text, found);
    // Only the sub-plan that has listed a folder can tell that a path is one of its files, and not the whole folder.
    const auto is_listed_below = [this](const external_input& one) {
      const external_input* const inner = at(one.location);
      return inner != nullptr && !one.is_listed && inner->is_listed && (inner->is_by_content || !one.is_by_content);
    };
    found.erase(std::remove_if(found.begin() + first, found.end(), is_listed_below), found.end());
  }
  sort_inputs(found);
  return found;
}

input_list all_inputs(const table_reader& tables, std::uint64_t plan) {
  const v1::PlanStatus status = views::read_plan_status(tables, plan).value_or(v1::PlanStatus{});
  std::string text;
  for (const v1::FingerprintList& list : status.fingerprints().lists())
    text += views::read_spec(tables, list.task_id()).value_or(v1::TaskSpec{}).payload();
  input_list inputs = read_input_list(text);
  sort_inputs(inputs);
  return inputs;
}

std::optional<expr::list> listed_files(const table_reader& tables, const v1::PlanStatus& plan,
                                       const std::string& folder) {
  const auto& lists = plan.fingerprints().lists();
  for (auto list = lists.rbegin(); list != lists.rend(); ++list) {
    const auto index = load_input_index(tables, *list);
    const external_input* const listed = index ? index->at(folder) : nullptr;
    if (listed == nullptr || !listed->is_listed) continue;
    const std::string payload = views::read_spec(tables, list->task_id()).value_or(v1::TaskSpec{}).payload();
    expr::list paths;
    for (external_input& file : read_input_list(payload.substr(std::min(payload.find("\n\n"), payload.size())))) {
      // A hidden folder within this one may be listed for another step.
      if (listed->contains(file.location) && file.location.find("/.", folder.size() - 1) == std::string::npos)
        paths.emplace_back(std::move(file.location));
    }
    return paths;
  }
  return std::nullopt;
}

input_list inputs_of_task(const table_reader& tables, const v1::TaskSpec& filled, std::string_view item) {
  const auto status = views::read_plan_status(tables, filled.plan_id());
  if (!status || !status->has_fingerprints()) return {};
  std::string text = filled.payload() + '\n' + filled.checked_inputs() + '\n' + std::string{item};
  for (const v1::FileInput& input : filled.input_files()) text += '\n' + input.external();
  std::string edited;
  for (auto plan = views::read_plan(tables, filled.plan_id()); plan;
       plan = views::read_plan(tables, plan->parent_plan_id())) {
    // A `finally` step also runs if the fingerprints could not be taken.
    const auto own = views::read_status(tables, plan->first_step_task_id());
    const auto state = own ? views::read_plan_status(tables, own->plan_id()) : std::nullopt;
    if (state && state->fingerprints().has_step() && own->state() != v1::TASK_STATE_COMPLETED)
      return {{fingerprint_step_name, false, no_fingerprint, no_fingerprint}};
    if (const auto caller = views::read_spec_without_payload(tables, plan->parent_step_id()))
      edited += caller->checked_inputs();
  }
  if (!edited.empty()) text += '\n' + texts_edited_above(tables, filled).value_or(edited);
  return known_inputs{tables, *status}.find_in(text);
}

input_list inputs_of_stored_task(const table_reader& tables, task_id id, const v1::TaskStatus& status) {
  std::string item;
  if (views::is_item(status)) {
    const v1::Array row = read_array(tables, status.array_id());
    const auto index = static_cast<std::uint32_t>(id.value - status.array_id());
    item = expr::write_json(item_reader{tables, status.array_id(), row}.at(index));
  }
  auto spec = views::read_spec(tables, id.value);
  if (!spec && views::is_item(status)) spec = views::read_shared_spec(tables, status.array_id());
  return spec ? inputs_of_task(tables, *spec, item) : input_list{};
}

std::string fingerprint_text(const input_list& inputs, std::uint64_t task) {
  std::string text;
  for (const external_input& input : inputs) {
    add_sized(text, input.location);
    add_sized(text, input.fingerprint == no_fingerprint ? "task " + std::to_string(task) : input.fingerprint);
  }
  return text;
}

bool has_taken_fingerprints(const v1::PlanSpec& spec, const v1::PlanStatus& status) {
  const auto& lists = status.fingerprints().lists();
  return !lists.empty() && lists.rbegin()->task_id() == spec.first_step_task_id();
}

bool awaits_fingerprints(const table_reader& tables, const v1::PlanSpec& spec, const v1::PlanStatus& status) {
  const bool is_open = status.state() == v1::PLAN_STATE_RUNNING || status.state() == v1::PLAN_STATE_PAUSED;
  if (!status.fingerprints().has_step() || !is_open) return false;
  const auto step = views::read_status(tables, spec.first_step_task_id());
  return step && !views::is_final_state(step->state());
}

}  // namespace hive::core
