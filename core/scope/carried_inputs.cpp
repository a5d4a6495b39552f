#include "core/scope/carried_inputs.hpp"

#include <algorithm>
#include <optional>
#include <string_view>
#include <vector>

#include "base/cache_variables.hpp"
#include "base/file_tree.hpp"
#include "base/text.hpp"
#include "core/expr/json.hpp"
#include "core/expr/json_template.hpp"
#include "core/expr/text_template.hpp"
#include "core/plan_validation/result_readers.hpp"
#include "core/plan_validation/template_references.hpp"
#include "core/records/argument_rows.hpp"
#include "core/records/lineage_digest.hpp"
#include "core/records/record_reader.hpp"
#include "core/scope/array_rows.hpp"
#include "core/scope/earlier_items.hpp"
#include "core/scope/fingerprints.hpp"
#include "core/scope/item_lister.hpp"
#include "core/scope/item_names.hpp"
#include "core/scope/plan_scope.hpp"
#include "core/scope/step_references.hpp"

namespace hive::core {
namespace {

v1::InputLineage input_lineage_of(const table_reader& tables, std::uint64_t task) {
  return views::read_status(tables, task).value_or(v1::TaskStatus{}).lineage().inputs();
}

/// 0 if the plan has no such step.
std::uint64_t task_of_named_step(const table_reader& tables, std::uint64_t plan, std::uint64_t first_step,
                                 const std::string& name) {
  const auto index = tables.get(table::plan_step_name, key{}.u64(plan).bytes(name));
  return index ? first_step + read_u32(*index, 0) : 0;
}

/// The item of the array `source` that has made `item`, which is at `index` of the array `row`.
std::optional<std::uint32_t> find_making_item(const table_reader& tables, std::uint64_t source, bool lists_files,
                                              const v1::Array& row, std::uint32_t index, const expr::value& item) {
  const v1::Array made = read_array(tables, source);
  std::optional<std::uint32_t> at;
  if (lists_files) {
    const std::string path = expr::to_text(item.member("path"));
    const std::string label = path.substr(0, path.find('/'));
    at = made.has_names() ? name_reader{tables, source}.find(label, made.count()) : parse_number<std::uint32_t>(label);
  } else if (made.count() == row.count()) {  // an expression may have filtered or sorted the results
    const expr::value earlier = item_reader{tables, source, made}.at(index);
    if (expr::write_json(earlier) == expr::write_json(item.member("item"))) at = index;
  }
  return at && *at < made.next() ? at : std::nullopt;
}

/// Whether the item names an input, and holds no file or other path that may stand for a further one.
bool names_own_inputs(const known_inputs& known, const expr::value& item) {
  const std::string json = expr::write_json(item);
  return !known.find_in(json).empty() && trees_named_in(json).empty() && known.find_uncovered(item).empty();
}

/// Any text may stand for an input, so an item receives what its maker carries: the item that has made it, or else the
/// step that lists the items. That step carries the inputs of all items, so one that names its own does without them.
std::string inputs_of_maker(const table_reader& tables, task_id id, const v1::TaskStatus& status,
                            const v1::TaskStatus& head, const v1::Array& row, item_reader& items) {
  if (head.lineage().needs() == head.lineage().item_needs()) return {};  // no need is left out
  const auto spec = views::read_spec_without_payload(tables, row.task_id());
  const auto lister = spec ? find_item_lister(spec->fan_out()) : std::nullopt;
  if (!lister) return {};
  const auto index = static_cast<std::uint32_t>(id.value - status.array_id());
  const expr::value item = items.at(index);
  const std::uint64_t maker =
      task_of_named_step(tables, head.plan_id(), row.task_id() - head.step_index(), lister->step);
  if (const auto step = views::read_status(tables, maker); step && step->array_id() != 0) {
    if (const auto at = find_making_item(tables, step->array_id(), lister->field == "files", row, index, item))
      return input_lineage_of(tables, step->array_id() + *at).carried();
  }
  const std::uint64_t inner = status.sub_plan().plan_id();  // may have declared the item's paths itself
  if (names_own_inputs(known_inputs{tables, inner != 0 ? inner : status.plan_id()}, item)) return {};
  return input_lineage_of(tables, maker).carried();
}

std::set<std::string> received_by_step(const v1::TaskStatus& step, bool gets_results) {
  std::set<std::string> parts{step.lineage().inputs().received()};
  if (gets_results) parts.insert(step.lineage().inputs().received_in_items());
  return parts;
}

/// Adds what an item receives from its maker and its earlier items.
void add_inputs_behind_item(const table_reader& tables, task_id id, const v1::TaskStatus& status,
                            const v1::TaskStatus& head, const v1::Array& row, item_reader& items,
                            std::set<std::string>& parts) {
  parts.insert(inputs_of_maker(tables, id, status, head, row, items));
  for (const std::string& name : row.items_of()) {
    if (const auto earlier = read_earlier_task(tables, id, status, name))
      parts.insert(earlier->status.lineage().inputs().carried());
  }
}

std::string received_by_item(const table_reader& tables, task_id id, const v1::TaskStatus& status, const v1::Array& row,
                             item_reader& items, bool gets_results) {
  const v1::TaskStatus head = views::read_status(tables, row.task_id()).value_or(v1::TaskStatus{});
  std::set<std::string> parts = received_by_step(head, gets_results);
  parts.insert(status.lineage().inputs().received());  // through `item_files`
  add_inputs_behind_item(tables, id, status, head, row, items, parts);
  return combine_inputs(parts);
}

/// The fingerprints of the inputs that a step or item has got. A sub-plan's arguments also have its defaults, and
/// inputs that only the sub-plan knows.
std::string own_fingerprints(const table_reader& tables, task_id id, const v1::TaskStatus& status,
                             std::string_view item) {
  auto spec = views::read_spec(tables, id.value);
  if (!spec && views::is_item(status)) spec = views::read_shared_spec(tables, status.array_id());
  std::string text = spec ? fingerprint_text(inputs_of_task(tables, *spec, item), id.value) : std::string{};
  const std::uint64_t inner = status.sub_plan().plan_id();
  if (const auto plan = views::read_plan(tables, inner))
    text += fingerprint_text(known_inputs{tables, inner}.find_in(whole_arguments(tables, inner, *plan)), id.value);
  return text;
}

using path_list = std::vector<std::vector<std::string>>;

/// What a calling step or item has read to make the parameters that `reads` names. Not set if that is unknown. With
/// `again`, also evaluates those parameters in that scope.
std::optional<path_list> sources_of_parameters(const table_reader& tables, const v1::TaskStatus& caller,
                                               const path_list& reads, expr::budget& cost,
                                               expr::scope* again = nullptr) {
  std::set<std::string> names;
  bool reads_all = false;
  for (const std::vector<std::string>& path : reads) {
    if (path[0] == "params" && path.size() > 1) names.insert(path[1]);
    reads_all = reads_all || (path[0] == "params" && path.size() == 1);
  }
  path_list sources;
  if (names.empty() && !reads_all) return sources;
  const v1::TaskSpec written =
      views::is_item(caller)
          ? views::read_shared_spec(tables, caller.array_id()).value_or(v1::TaskSpec{})
          : views::read_step(tables, caller.plan_id(), caller.step_index()).value_or(v1::PlanStep{}).made_from();
  const auto collect = [&](const expr::text_template& text, const expr::json_place& place) -> result<expr::value> {
    if (reads_all || place.depth == 0 || names.contains(place.key)) {
      for (const std::vector<std::string>& path : text.references()) sources.push_back(path);
      if (again != nullptr) return text.evaluate(*again, cost);
    }
    return expr::value{};
  };
  if (!cost.spend_bytes(written.payload().size()) || !expr::fill_json_template(written.payload(), collect, cost))
    return std::nullopt;
  // No digest of its own records what an earlier round, or the items that `item_files` has named, have carried.
  const auto is_untraced = [](const std::vector<std::string>& path) {
    return path[0] == "last" || (path[0] == "steps" && path.size() > 2 && path[2] == "item_files");
  };
  return std::ranges::any_of(sources, is_untraced) ? std::nullopt : std::optional{sources};
}

/// What a step of a sub-plan receives from above, if its templates have these references. That is only what stands
/// behind the parameters that it reads. The calling step's other needs either hand over files that the step does not
/// get, or count by their runs.
// NOLINTNEXTLINE(misc-no-recursion): sub-plans have a bounded depth
std::string inputs_read_above(const table_reader& tables, std::uint64_t plan, const path_list& reads,
                              expr::budget& cost) {
  const task_id id{views::read_plan(tables, plan).value_or(v1::PlanSpec{}).parent_step_id()};
  const auto caller = views::read_status(tables, id.value);
  const auto outer = caller ? views::read_plan(tables, caller->plan_id()) : std::nullopt;
  const auto sources = outer ? sources_of_parameters(tables, *caller, reads, cost) : std::nullopt;
  if (!sources) return inputs_above(tables, plan);
  std::set<std::string> parts{inputs_read_above(tables, caller->plan_id(), *sources, cost)};
  bool reads_item = false;
  for (const std::vector<std::string>& path : *sources) {
    if (path[0] != "steps" || path.size() < 2) {
      reads_item = reads_item || path[0] == "item" || path[0] == "item_name";
    } else if (views::is_item(*caller) && path.size() > 2 && path[2] == "item") {
      if (const auto earlier = read_earlier_task(tables, id, *caller, path[1]))
        parts.insert(earlier->status.lineage().inputs().carried());
    } else {
      const std::uint64_t step = task_of_named_step(tables, caller->plan_id(), outer->first_step_task_id(), path[1]);
      parts.insert(input_lineage_of(tables, step).carried());
    }
  }
  if (reads_item && views::is_item(*caller)) {
    const v1::Array row = read_array(tables, caller->array_id());
    const v1::TaskStatus head = views::read_status(tables, row.task_id()).value_or(v1::TaskStatus{});
    item_reader items{tables, caller->array_id(), row};
    parts.insert(head.lineage().inputs().received_in_items());
    add_inputs_behind_item(tables, id, *caller, head, row, items, parts);
  }
  return combine_inputs(parts);
}

/// The needs from which a step takes only the files of single items. Its templates record what those items carry.
std::set<std::string> needs_read_by_item(const v1::TaskSpec& written, const v1::PlanStep& step) {
  const bool is_confined = step.is_cached() && !may_read_results(written);
  if (!is_confined && step.sub_plan() == 0) return {};
  std::set<std::string> names = steps_read_by_item_files(written);
  for (const std::vector<std::string>& path : names.empty() ? path_list{} : template_references(written)) {
    if (path.size() > 1 && path[0] == "steps" && (path.size() == 2 || path[2] != "item_files")) names.erase(path[1]);
  }
  return names;
}

}  // namespace

std::string combine_inputs(const std::set<std::string>& parts) {
  lineage_digest digest;
  for (const std::string& part : parts) {
    if (!part.empty()) digest.add_value(part);
  }
  return digest.finish();
}

std::string inputs_above(const table_reader& tables, std::uint64_t plan) {
  const auto status = views::read_plan_status(tables, plan);
  if (!status || !status->has_fingerprints()) return {};
  if (status->fingerprints().has_unchecked_inputs()) return "plan " + std::to_string(plan);
  const std::uint64_t id = views::read_plan(tables, plan).value_or(v1::PlanSpec{}).parent_step_id();
  const auto caller = views::read_status(tables, id);
  if (!caller) return {};
  const v1::TaskSpec spec = views::read_spec_without_payload(tables, id).value_or(v1::TaskSpec{});
  return combine_inputs({received_inputs(tables, task_id{id}, *caller, /*gets_results=*/false),
                         fingerprint_text(read_input_list(spec.checked_inputs()), id)});
}

std::optional<std::string> texts_edited_above(const table_reader& tables, const v1::TaskSpec& filled) {
  auto plan = views::read_plan(tables, filled.plan_id());
  if (!plan) return std::nullopt;
  auto written = views::read_spec(tables, plan->first_step_task_id() + filled.step_index());
  const auto step = views::read_step(tables, filled.plan_id(), filled.step_index());
  if (!written || !step) return std::nullopt;
  written->clear_title();
  if (step->has_made_from()) written->set_payload(step->made_from().payload());
  std::optional<path_list> reads = template_references(*written);
  std::string edited;
  while (const auto caller = views::read_status(tables, plan->parent_step_id())) {
    const std::uint64_t id = plan->parent_step_id();
    plan = views::read_plan(tables, caller->plan_id());
    const auto status = views::read_plan_status(tables, caller->plan_id());
    if (!plan || !status) return std::nullopt;
    plan_scope scope{tables, {plan_id{caller->plan_id()}, *plan, *status}, caller->started_unix_ms(), nullptr};
    if (views::is_item(*caller)) {
      const auto index = static_cast<std::uint32_t>(id - caller->array_id());
      const v1::Array row = read_array(tables, caller->array_id());
      scope.name_item(item_reader{tables, caller->array_id(), row}.at(index), index, caller->array_id());
    }
    expr::budget cost;
    reads = sources_of_parameters(tables, *caller, *reads, cost, &scope);
    if (!reads) return std::nullopt;
    edited += scope.take_edited();
  }
  return edited;
}

void note_received_inputs(const table_reader& tables, const v1::TaskSpec& spec, const v1::PlanStep& step,
                          const std::set<std::string>& left_out, expr::budget& cost, v1::InputLineage& to) {
  const std::uint64_t plan = spec.plan_id();
  const std::uint64_t first_step = views::read_plan(tables, plan).value_or(v1::PlanSpec{}).first_step_task_id();
  const auto lister = find_item_lister(spec.fan_out());
  v1::TaskSpec written = spec;
  written.clear_title();
  if (step.has_made_from()) written.set_payload(step.made_from().payload());
  const std::set<std::string> read_by_item = needs_read_by_item(written, step);
  std::set<std::string> carried;
  std::set<std::string> in_items;
  for (const std::uint32_t index : step.needs()) {
    const std::string name = views::read_step(tables, plan, index).value_or(v1::PlanStep{}).name();
    if (!left_out.contains(name) && !read_by_item.contains(name)) {
      const v1::InputLineage need = input_lineage_of(tables, first_step + index);
      carried.insert(need.carried());
      in_items.insert(need.carried_in_items());
    } else if (lister && lister->step == name) {
      written.mutable_fan_out()->clear_items();
    }
  }
  const auto add_read_by = [&](const v1::TaskSpec& part, std::set<std::string>& parts) {
    parts.insert(inputs_read_above(tables, plan, template_references(part), cost));
    for (const std::string& name : steps_read_as_a_whole(part))
      parts.insert(input_lineage_of(tables, task_of_named_step(tables, plan, first_step, name)).carried());
  };
  add_read_by(written, carried);
  if (step.sub_plan() != 0) {
    // A sub-plan gets no whole results. Its steps need to know what stands behind `item` instead.
    v1::TaskSpec listing;
    *listing.mutable_fan_out() = written.fan_out();
    in_items.clear();
    add_read_by(listing, in_items);
  }
  to.set_received(combine_inputs(carried));
  to.set_received_in_items(combine_inputs(in_items));
}

std::string received_inputs(const table_reader& tables, task_id id, const v1::TaskStatus& status, bool gets_results) {
  if (!views::is_item(status)) return combine_inputs(received_by_step(status, gets_results));
  const v1::Array row = read_array(tables, status.array_id());
  item_reader items{tables, status.array_id(), row};
  return received_by_item(tables, id, status, row, items, gets_results);
}

v1::InputLineage inputs_passed_on(const table_reader& tables, task_id id, const v1::TaskStatus& status,
                                  const v1::PlanStep& step) {
  const bool was_passed_over = status.state() == v1::TASK_STATE_SKIPPED && status.attempt() == 0;
  const bool has_own_inputs = !was_passed_over && !status.is_array();
  const auto gets = [&](std::string_view variable) {
    return has_own_inputs && step.sub_plan() == 0 && !step.needs_no_worker() &&
           std::ranges::count(status.cache().withheld_variables(), variable) == 0;
  };
  std::string item;
  std::set<std::string> carried;
  std::set<std::string> in_items;
  if (views::is_item(status)) {
    const v1::Array row = read_array(tables, status.array_id());
    const auto index = static_cast<std::uint32_t>(id.value - status.array_id());
    item_reader items{tables, status.array_id(), row};
    item = expr::write_json(items.at(index));
    in_items.insert(fingerprint_text(known_inputs{tables, status.plan_id()}.find_in(item), id.value));
    carried.insert(received_by_item(tables, id, status, row, items, gets(cache_variable::inputs_dir)));
  } else {
    carried.insert(received_inputs(tables, id, status, gets(cache_variable::inputs_dir)));
  }
  if (status.is_array()) {  // its needs include those that have supplied the items
    for (const std::uint32_t need : step.needs())
      in_items.insert(input_lineage_of(tables, id.value - status.step_index() + need).carried());
  }
  if (has_own_inputs) carried.insert(own_fingerprints(tables, id, status, gets(cache_variable::item) ? item : ""));
  v1::InputLineage made;
  made.set_carried(combine_inputs(carried));
  made.set_carried_in_items(combine_inputs(in_items));
  return made;
}

}  // namespace hive::core
