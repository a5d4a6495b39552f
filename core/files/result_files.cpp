#include "core/files/result_files.hpp"

#include "base/file_tree.hpp"
#include "core/files/trees.hpp"

namespace hive::core {

void put_result_files(context& on, task_id id, v1::TaskStatus& status,
                      const google::protobuf::RepeatedPtrField<v1::NamedFile>& files) {
  if (files.empty() && !status.has_result_files()) return;
  status.set_has_result_files(!files.empty());
  if (files.empty()) return;
  v1::TaskResult stored = (status.has_result() ? load_result(on, id) : std::nullopt).value_or(v1::TaskResult{});
  stored.set_attempt(status.attempt());
  stored.set_worker_id(status.worker_id());
  *stored.mutable_files() = files;
  put_message(on, table::task_result, key{}.u64(id.value), stored);
  status.set_has_result(true);
  for (const v1::NamedFile& one : files) note_maker(on, id, status, one.file().tree());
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
