#include "core/files/declared_files.hpp"

#include <utility>

#include "core/files/result_files.hpp"
#include "core/records/file_rows.hpp"
#include "core/validation/text_rules.hpp"

namespace hive::core {

result<v1::FileRef> find_declared_file(const context& on, const std::string& hash, const std::string& field) {
  const auto tree = read_tree(on.tables, hash);
  if (!tree) return error{errc::not_found, "there is no file " + in_quotes(hash), field};
  v1::FileRef file;
  file.set_tree(hash);
  file.set_bytes(tree->bytes());
  file.set_has_parts(tree->has_parts());
  return file;
}

std::optional<error> check_whole_file(const context& on, const v1::FileRef& file, const std::string& field) {
  const auto tree = read_tree(on.tables, file.tree());
  // Not not_found or failed_precondition: to a worker, these say that the task is no longer its own.
  if (!tree) return invalid_field(field, "there is no file " + in_quotes(file.tree()) + ": upload it first");
  if (tree->pieces_missing() != 0)
    return invalid_field(field, "a piece of file " + file.tree() + " is missing: upload the file again");
  if (tree->bytes() != file.bytes())
    return invalid_field(field, "file " + file.tree() + " has " + std::to_string(tree->bytes()) + " bytes");
  return std::nullopt;
}

result<void> store_outputs(context& on, task_id id, v1::TaskStatus& status,
                           google::protobuf::RepeatedPtrField<v1::NamedFile> files) {
  for (v1::NamedFile& output : files) {
    if (output.name().empty() || !output.has_file()) continue;
    auto stored = find_declared_file(on, output.file().tree(), "outputs." + output.name());
    if (!stored) return stored.failure();
    *output.mutable_file() = *std::move(stored);
  }
  put_result_files(on, id, status, files);
  return {};
}

result<void> check_step_inputs(const context& on, task_id id, const v1::TaskStatus& status) {
  // The signature spares most steps the reading of their spec.
  if (!on.state.signatures.at(status.signature_id()).record.needs_files()) return {};
  const v1::TaskSpec spec = require_spec_without_payload(on, id);
  for (const v1::FileInput& input : spec.input_files()) {
    if (!input.source().empty() || !input.external().empty()) continue;
    if (auto stored = find_declared_file(on, input.file().tree(), "files." + input.path()); !stored)
      return stored.failure();
  }
  return {};
}

}  // namespace hive::core
