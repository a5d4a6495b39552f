#include "core/files/file_uses.hpp"

#include "base/file_tree.hpp"
#include "core/files/holding_transaction.hpp"
#include "core/files/trees.hpp"

namespace hive::core {
namespace {

bool holds_by_rule(const context& on) { return on.level() == level_20; }

}  // namespace

file_owner task_owner(task_id id) { return {task_owner_bytes(id.value)}; }

file_owner named_owner(owner_kind kind, std::string_view name) { return {static_cast<char>(kind) + sha256_hex(name)}; }

void hold_tree(context& on, const file_owner& owner, std::string_view tree) {
  if (!holds_by_rule(on) || !is_sha256_hex(tree) || !on.tables.get(table::file_tree, tree)) return;
  const std::string row = joined(owner.bytes, tree);
  if (on.tables.get(table::file_owner, row)) return;
  on.tables.insert(table::file_owner, row, {});
  on.tables.insert(table::file_tree_use, joined(tree, owner.bytes), {});
}

void hold_spec_files(context& on, const file_owner& owner, const v1::TaskSpec& spec) {
  for (const v1::FileRef& file : spec.files()) hold_tree(on, owner, file.tree());
  for (const v1::FileInput& input : spec.input_files()) hold_tree(on, owner, input.file().tree());
  // A plan file can have references in these, and has no way to list them.
  const v1::FanOut& items = spec.fan_out();
  for (const std::string* json : {&spec.payload(), &items.items(), &items.include()})
    hold_files_named_in(on, owner, *json);
  for (const v1::FanOut::Axis& axis : items.axes()) hold_files_named_in(on, owner, axis.values());
}

void hold_document_files(context& on, const file_owner& owner, const v1::PlanDocuments& documents) {
  for (const v1::PreparedPlan& document : documents.plans()) {
    for (const v1::PlanParameter& parameter : document.head().parameters())
      hold_files_named_in(on, owner, parameter.default_value());
    for (const v1::PlannedStep& step : document.steps()) hold_spec_files(on, owner, step.task());
  }
}

void hold_plan_files(context& on, const file_owner& owner, const v1::CreatePlan& plan) {
  hold_files_named_in(on, owner, plan.begin().document().arguments());
  hold_document_files(on, owner, plan.begin().documents());
  for (const v1::PlannedStep& step : plan.steps()) hold_spec_files(on, owner, step.task());
}

void hold_files_named_in(context& on, const file_owner& owner, std::string_view json) {
  if (!holds_by_rule(on)) return;
  for (const std::string& tree : trees_named_in(json)) hold_tree(on, owner, tree);
}

void hold_schedule_files(context& on, std::string_view name, const v1::SetSchedule& command) {
  const file_owner owner = named_owner(owner_kind::schedule, name);
  release_files(on, owner);
  hold_spec_files(on, owner, command.spec().task());
  hold_plan_files(on, owner, command.plan());
  hold_files_named_in(on, owner, command.spec().definition().arguments());
}

void release_files(context& on, const file_owner& owner) {
  if (holds_by_rule(on)) set_holds(on, owner.bytes, {});
}

void release_task_files(context& on, task_id id, const v1::TaskStatus& status) {
  if (!holds_by_rule(on) || !on.tables.get(table::meta, file_ledger_key)) return;
  release_files(on, task_owner(id));
  if (status.has_result_files()) release_files(on, {result_owner_bytes(id.value)});
}

void put_result_files(context& on, task_id id, v1::TaskStatus& status,
                      const google::protobuf::RepeatedPtrField<v1::NamedFile>& files) {
  if (!on.has_level_20() || (files.empty() && !status.has_result_files())) return;
  const file_owner owner{result_owner_bytes(id.value)};
  release_files(on, owner);
  status.set_has_result_files(!files.empty());
  if (files.empty()) return;
  v1::TaskResult stored = (status.has_result() ? load_result(on, id) : std::nullopt).value_or(v1::TaskResult{});
  stored.set_attempt(status.attempt());
  stored.set_worker_id(status.worker_id());
  *stored.mutable_files() = files;
  put_message(on, table::task_result, key{}.u64(id.value), stored);
  status.set_has_result(true);
  const bool is_item_of_step = views::is_item(status) && status.plan_id() != 0;
  for (const v1::NamedFile& one : files) {
    const std::string& hash = one.file().tree();
    hold_tree(on, owner, hash);
    // Later steps get these references in the array's results, and may read what their plan holds.
    if (is_item_of_step && one.name().empty()) hold_tree(on, task_owner(task_id{status.plan_id()}), hash);
    note_maker(on, id, status, hash);
  }
}

void note_maker(context& on, task_id id, const v1::TaskStatus& status, const std::string& hash) {
  auto tree = read_tree(on.tables, hash);
  if (!tree || !tree->made_by().empty()) return;
  tree->set_made_by(to_string(id));
  if (const auto step = views::read_step(on.tables, status.plan_id(), status.step_index()))
    tree->set_made_by(step->name() + " (" + to_string(id) + ")");
  put_message(on, table::file_tree, hash, *tree);
}

}  // namespace hive::core
