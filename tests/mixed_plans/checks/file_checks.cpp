#include "tests/mixed_plans/checks/file_checks.hpp"

#include <utility>
#include <vector>

#include "base/file_tree.hpp"
#include "core/queries/file_queries.hpp"
#include "core/queries/queries.hpp"
#include "core/records/file_rows.hpp"

namespace hive::test::mixed {
namespace {

struct file_mention {
  std::string tree;
  std::string place;
  bool is_declared = false;  // false: it stands in a JSON value, where it may be ordinary data
};

class mention_list {
 public:
  void add_value(std::string_view json, const std::string& place) {
    for (std::string& tree : trees_named_in(json)) all.push_back({std::move(tree), place});
  }
  void add_declared(const v1::FileRef& file, const std::string& place) {
    if (!file.tree().empty()) all.push_back({file.tree(), place, true});
  }
  void add_spec(const v1::TaskSpec& spec, const std::string& owner) {
    add_value(spec.payload(), "the payload of " + owner);
    add_value(spec.fan_out().items(), "the items of " + owner);
    for (const v1::FileRef& file : spec.files()) add_declared(file, "the files of " + owner);
    for (const v1::FileInput& input : spec.input_files()) add_declared(input.file(), "the input files of " + owner);
  }
  void add_result(const v1::TaskResult& result, const std::string& owner) {
    add_value(result.payload(), "the result of " + owner);
    for (const v1::NamedFile& made : result.files()) add_declared(made.file(), "the outputs of " + owner);
  }
  void add_journal(const v1::JournalPage& journal, const std::string& owner) {
    for (const v1::JournalEntry& entry : journal.entries())
      add_value(entry.value(), "a " + v1::JournalKey::Kind_Name(entry.key().kind()) + " in the journal of " + owner);
  }

  std::vector<file_mention> all;
};

std::vector<file_mention> stored_mentions(const simulated_node& node) {
  const core::table_reader& tables = node.tables();
  mention_list list;
  for (const auto& [id, status] : node.tasks()) {
    const v1::Task task = core::get_task(tables, task_id{id}, true, true).value();
    const std::string owner = (status.is_plan_parent() ? "the plan " : "the task ") + id_text(id);
    list.add_spec(task.spec(), owner);
    list.add_result(task.result(), owner);
    list.add_value(task.item(), "the item of " + owner);
    if (status.has_journal()) list.add_journal(node.journal(id), owner);
    if (const auto plan = core::views::read_plan(tables, id))
      list.add_value(plan->arguments(), "the arguments of " + owner);
  }
  for (const std::string& key :
       core::keys_after(tables, core::table::cache, core::cache_row_key(core::cache_row::entry)))
    list.add_result(core::read_cache_entry(tables, key).value().result(), "a cache entry");
  // JSON stands unchanged in the bytes of a row.
  tables.scan(core::table::definition_version, {}, [&](std::string_view, std::string_view row) {
    list.add_value(row, "a definition");
    return true;
  });
  return std::move(list.all);
}

}  // namespace

file_checks::file_checks(world& on) : on_(on) {
  on_.node.observers.emplace_back([this](const core::effects& out) {
    check_removals();
    for (const core::assignment& made : out.assignments) check_assignment(made.message);
  });
}

void file_checks::check_removals() {
  const core::table_reader& tables = on_.node.tables();
  const std::vector<std::string> stored = core::keys_after(tables, core::table::file_tree, {});
  std::set<std::string> removed = std::exchange(trees_, {stored.begin(), stored.end()});
  for (const std::string& tree : stored) removed.erase(tree);
  if (removed.empty()) return;
  on_.log.count("file removed");
  for (const file_mention& mention : stored_mentions(on_.node)) {
    if (removed.contains(mention.tree))
      throw check_failure{"the file " + mention.tree + " was removed, although it is named in " + mention.place};
  }
}

void file_checks::check_assignment(const v1::TaskAssignment& assignment) const {
  mention_list list;
  const std::string owner = id_text(assignment.task_id());
  list.add_spec(assignment.spec(), owner);
  list.add_value(assignment.item(), "the item of " + owner);
  list.add_journal(assignment.journal(), owner);
  for (const v1::StepInput& input : assignment.inputs()) list.add_result(input.result(), "a need of " + owner);
  for (const file_mention& mention : list.all) {
    if (!mention.is_declared && !trees_.contains(mention.tree)) continue;
    const auto allowed =
        core::check_task_may_read(on_.node.tables(), assignment.task_id(), assignment.attempt(), mention.tree);
    if (!allowed)
      throw check_failure{"a worker cannot read a file in " + mention.place + ": " + allowed.failure().message};
    on_.log.count("file read by a worker");
  }
}

void file_checks::check_readable() const {
  for (const file_mention& mention : stored_mentions(on_.node)) {
    if (!mention.is_declared && !trees_.contains(mention.tree)) continue;
    if (const auto read = on_.store.read(mention.tree); !read)
      throw check_failure{"a file in " + mention.place + " cannot be read: " + excerpt(read.failure().message)};
  }
}

}  // namespace hive::test::mixed
