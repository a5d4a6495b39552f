#include "core/files/array_outputs.hpp"

#include <algorithm>
#include <string>
#include <vector>

#include "base/file_tree.hpp"
#include "core/files/file_uses.hpp"
#include "core/files/trees.hpp"
#include "core/machine/rules.hpp"
#include "core/scope/array_rows.hpp"
#include "core/sub_plans/sub_plan_record.hpp"

namespace hive::core {
namespace {

/// Four digits sort the items of any array whose outputs fit a tree.
std::string item_folder(std::uint32_t index) {
  constexpr std::size_t digits = 4;
  const std::string number = std::to_string(index);
  return std::string(digits - std::min(digits, number.size()), '0') + number;
}

/// A single file keeps the name that it had in the item's folder.
void add_item_output(v1::TreeListing& all, std::uint32_t index, const v1::OutputSpec& output, v1::TreeListing one) {
  const std::string folder = item_folder(index);
  if (is_single_file(one)) one.mutable_entries(0)->set_path(output.path().substr(output.path().rfind('/') + 1));
  for (v1::TreeEntry& entry : *one.mutable_entries()) {
    entry.set_path(folder + "/" + entry.path());
    *all.add_entries() = std::move(entry);
  }
  if (!one.entries().empty()) return;
  v1::TreeEntry& empty = *all.add_entries();
  empty.set_path(folder);
  empty.set_kind(v1::TreeEntry::FOLDER);
}

}  // namespace

void gather_array_outputs(context& on, task_id id, v1::TaskStatus& status) {
  v1::TaskSpec spec = views::read_shared_spec(on.tables, status.array_id()).value_or(v1::TaskSpec{});
  if (status.plan_id() != 0) add_sub_plan_outputs(on, status, spec);
  if (spec.outputs().empty()) return;
  const std::uint32_t started = read_array(on.tables, status.array_id()).next();
  const bool has_too_many = started > static_cast<std::uint32_t>(tree_paths_max);
  std::vector<v1::TreeListing> listings(static_cast<std::size_t>(spec.outputs_size()));
  for (std::uint32_t index = 0; index < started && !has_too_many; ++index) {
    const v1::TaskResult left = load_result(on, task_id{status.array_id() + index}).value_or(v1::TaskResult{});
    for (int i = 0; i < spec.outputs_size(); ++i) {
      v1::TreeListing& all = listings[static_cast<std::size_t>(i)];
      const auto made = std::find_if(left.files().begin(), left.files().end(),
                                     [&](const v1::NamedFile& one) { return one.name() == spec.outputs(i).name(); });
      if (made == left.files().end() || all.entries_size() > tree_paths_max) continue;
      add_item_output(all, index, spec.outputs(i), require_listing(on.tables, made->file().tree()));
    }
  }
  google::protobuf::RepeatedPtrField<v1::NamedFile> files;
  for (int i = 0; i < spec.outputs_size(); ++i) {
    v1::TreeListing& all = listings[static_cast<std::size_t>(i)];
    v1::NamedFile& gathered = *files.Add();
    gathered.set_name(spec.outputs(i).name());
    if (!has_too_many && normalize_listing(all, listing_bytes_max_of(on))) *gathered.mutable_file() = put_tree(on, all);
  }
  put_result_files(on, id, status, files);
}

}  // namespace hive::core
