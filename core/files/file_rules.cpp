#include "core/files/file_rules.hpp"

#include <string>

#include "base/file_tree.hpp"
#include "base/store_names.hpp"
#include "core/files/array_outputs.hpp"
#include "core/files/cache_entries.hpp"
#include "core/files/declared_files.hpp"
#include "core/files/trees.hpp"
#include "core/validation/text_rules.hpp"

namespace hive::core {
namespace {

constexpr int result_files_max = 1'032;  // 32 outputs, and 1,000 in the payload

v1::Outcome set_store_mark(context& on, const std::string& mark) {
  if (!is_sha256_hex(mark)) return refuse(invalid("set_mark", "must be 64 lower-case hexadecimal digits"));
  v1::FileLedger ledger = read_file_ledger(on.tables);
  if (!ledger.mark().empty()) return {};
  ledger.set_mark(mark);
  ledger.set_generations(first_store_generation(mark));
  put_message(on, table::meta, file_ledger_key, ledger);
  return {};
}

}  // namespace

v1::Outcome apply_change_files(context& on, const v1::ChangeFiles& command) {
  if (const auto checked = check_duration(command.hold_ms(), "hold_ms"); !checked) return refuse(checked.failure());
  switch (command.body_case()) {
    case v1::ChangeFiles::kWant:
      return want_pieces(on, command);
    case v1::ChangeFiles::kStored:
      return note_stored(on, command.stored());
    case v1::ChangeFiles::kDamaged:
      return note_damaged(on, command.damaged());
    case v1::ChangeFiles::kRemoved:
      return note_removed(on, command.removed());
    case v1::ChangeFiles::kAddTree:
      return add_tree(on, command);
    case v1::ChangeFiles::kDropCache:
      return drop_cache_entries(on, command.drop_cache());
    case v1::ChangeFiles::kSetMark:
      return set_store_mark(on, command.set_mark());
    default:
      return refuse(errc::invalid_argument, "the command has no body", "body");
  }
}

std::optional<error> check_task_files(const context& on, const v1::TaskSpec& spec, const field_path& path) {
  if (!spec.fan_out().items_of().empty())
    return invalid(path + "fan_out.items_of", "only the steps of a plan can take the items of another step");
  if (!spec.fan_out().group_by().empty())
    return invalid(path + "fan_out.group_by", "only the steps of a plan can group their items");
  if (spec.has_cache()) return invalid(path + "cache", "only the steps of a plan can have a cache");
  for (int i = 0; i < spec.files_size(); ++i) {
    if (auto failure = check_whole_file(on, spec.files(i), path + "files" + index_path(i))) return failure;
  }
  for (int i = 0; i < spec.outputs_size(); ++i) {
    if (!spec.outputs(i).path_template().empty())
      return invalid(path + "outputs" + index_path(i) + ".path_template",
                     "only the steps of a plan can have a template");
  }
  for (int i = 0; i < spec.input_files_size(); ++i) {
    const std::string field = path + "input_files" + index_path(i);
    if (!spec.input_files(i).source().empty())
      return invalid(field + ".source", "only the steps of a plan can have a template");
    if (!spec.input_files(i).external().empty())
      return invalid(field + ".external", "only the steps of a plan can have external inputs");
    if (auto failure = check_whole_file(on, spec.input_files(i).file(), field + ".file")) return failure;
  }
  return std::nullopt;
}

std::optional<error> check_reported_files(const context& on, const v1::TaskReport& report) {
  const auto& files = report.has_failed() ? report.failed().files() : report.completed().files();
  if (files.empty()) return std::nullopt;
  const std::string path = report.has_failed() ? "failed.files" : "completed.files";
  if (files.size() > result_files_max) return out_of_range(path, files.size(), 0, result_files_max);
  for (int i = 0; i < files.size(); ++i) {
    const std::string field = path + index_path(i);
    if (auto checked = check_text(files[i].name(), on.state.limits.name_bytes_max, field + ".name"); !checked)
      return checked.failure();
    if (auto failure = check_whole_file(on, files[i].file(), field + ".file")) return failure;
  }
  return std::nullopt;
}

void keep_outputs(context& on, task_id id, v1::TaskStatus& status) {
  if (!status.is_array()) return note_cached_step_ended(on, id, status);
  if (status.array_id() == 0 || !on.tables.get(table::meta, file_ledger_key)) return;
  gather_array_outputs(on, id, status);
}

}  // namespace hive::core
