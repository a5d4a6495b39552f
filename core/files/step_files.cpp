#include "core/files/step_files.hpp"

#include <algorithm>
#include <utility>

#include "base/file_tree.hpp"
#include "core/expr/json.hpp"
#include "core/expr/text_template.hpp"
#include "core/files/output_paths.hpp"
#include "core/files/step_inputs.hpp"
#include "core/files/trees.hpp"
#include "core/records/folder_items.hpp"
#include "core/validation/file_fields.hpp"

namespace hive::core {

result<void> fill_files(const context& on, expr::scope& names, expr::budget& cost, v1::TaskSpec& spec) {
  if (auto filled = fill_output_paths(names, cost, spec); !filled) return filled;
  if (auto checked = check_derived_inputs(spec); !checked) return checked;
  // The list only has to send the step to a worker that supports files: the plan holds whatever is beyond its limit.
  for (const std::string& hash : trees_named_in(spec.payload())) {
    if (spec.files_size() == spec_files_max) break;
    const auto tree = read_tree(on.tables, hash);
    const auto is_same = [&hash](const v1::FileRef& file) { return file.tree() == hash; };
    if (!tree || std::any_of(spec.files().begin(), spec.files().end(), is_same)) continue;
    v1::FileRef& file = *spec.add_files();
    file.set_tree(hash);
    file.set_bytes(tree->bytes());
    file.set_has_parts(tree->has_parts());
  }
  return {};
}

bool has_input_with_parts(const context& on, expr::scope& names, const v1::TaskSpec& spec) {
  expr::budget cost;
  return std::any_of(spec.input_files().begin(), spec.input_files().end(), [&](const v1::FileInput& input) {
    const auto source = expr::text_template::parse(input.source());
    const auto value = source ? source->evaluate(names, cost) : result<expr::value>{source.failure()};
    if (!value) return false;
    const auto file = find_file(on, *value, {});
    return file && file->has_parts();
  });
}

result<void> list_files_as_items(context& on, std::string& items) {
  if (!items.starts_with(R"({"$file":")")) return {};
  expr::budget cost;
  const auto reference = expr::read_stored_json(items, cost);
  if (!reference) return {};
  const auto folder = find_file(on, *reference, "foreach");
  if (!folder) return folder.failure();
  v1::TreeListing listing = require_listing(on.tables, folder->tree());
  if (auto whole = read_parts_for_items(on.tables, listing); !whole) return whole;
  expr::list values;
  for (v1::TreeEntry& entry : *listing.mutable_entries()) {
    if (entry.kind() != v1::TreeEntry::FILE || is_hidden_entry(entry)) continue;
    std::string path = std::exchange(*entry.mutable_path(), {});
    v1::TreeListing single;
    *single.add_entries() = std::move(entry);
    const v1::FileRef file = put_tree(on, single);
    values.emplace_back(expr::map{
        {"$file", file.tree()}, {"bytes", static_cast<std::int64_t>(file.bytes())}, {"path", std::move(path)}});
  }
  items = expr::write_json(expr::value{std::move(values)});
  return {};
}

}  // namespace hive::core
