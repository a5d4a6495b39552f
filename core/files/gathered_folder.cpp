#include "core/files/gathered_folder.hpp"

#include <algorithm>
#include <utility>
#include <vector>

#include "base/file_tree.hpp"
#include "base/folder_parts.hpp"
#include "core/files/result_files.hpp"
#include "core/files/trees.hpp"
#include "core/records/array_value_rows.hpp"
#include "core/scope/array_rows.hpp"
#include "core/validation/text_rules.hpp"

namespace hive::core {
namespace {

constexpr std::uint32_t part_numbers = 1U << 13U;  // for each output
// A part is full of paths, or exceeds a tree's bytes together with the next one.
static_assert(gathered_paths_max / tree_paths_max + 2 * (gathered_bytes_max / tree_bytes_max + 1) < part_numbers);

}  // namespace

std::string numbered_folder(std::uint32_t index, std::uint32_t count) {
  constexpr std::size_t digits_min = 4;
  const std::size_t digits = std::max(digits_min, std::to_string(count - 1).size());
  const std::string number = std::to_string(index);
  return std::string(digits - number.size(), '0') + number;
}

v1::TreeListing in_item_folder(v1::TreeListing output, const std::string& folder, const std::string& path) {
  if (is_single_file(output)) output.mutable_entries(0)->set_path(path.substr(path.rfind('/') + 1));
  for (v1::TreeEntry& entry : *output.mutable_entries()) entry.set_path(folder + "/" + entry.path());
  if (output.entries().empty()) {
    v1::TreeEntry& empty = *output.add_entries();
    empty.set_path(folder);
    empty.set_kind(v1::TreeEntry::FOLDER);
  }
  return output;
}

void count_gather_read(context& on, std::size_t bytes) {
  constexpr std::size_t row_bytes = 1'024;
  for (std::size_t rows = 1 + bytes / row_bytes; rows > 0; --rows) on.state.undo.count_row();
}

void gathered_folder::add(v1::TreeListing entries) {
  for (v1::TreeEntry& entry : *entries.mutable_entries()) {
    count_gather_read(on_, entry.ByteSizeLong());
    if (const std::string fault = path_fault(entry.path()); !fault.empty())
      return progress_.set_error("the path " + in_quotes(entry.path()) + " " + fault);
    if (progress_.paths() == gathered_paths_max || progress_.bytes() + entry.bytes() > gathered_bytes_max)
      return progress_.set_error("they exceed 10000000 paths or 256 TiB together; read them with items_of");
    if (progress_.open_paths() == tree_paths_max || progress_.open_bytes() + entry.bytes() > tree_bytes_max)
      store_part();
    progress_.set_paths(progress_.paths() + 1);
    progress_.set_bytes(progress_.bytes() + entry.bytes());
    progress_.set_open_paths(progress_.open_paths() + 1);
    progress_.set_open_bytes(progress_.open_bytes() + entry.bytes());
    *added_.add_entries() = std::move(entry);
  }
}

void gathered_folder::save() {
  if (added_.entries().empty()) return;
  put_message(on_, table::array_item, gather_key(array_.array_id()).u32(output_).u32(progress_.paths()), added_);
  added_.Clear();
}

void gathered_folder::close() {
  if (progress_.error().empty()) store_part();
  if (progress_.parts() == 1) return;
  v1::TreeListing listing;
  for (std::uint32_t number = 0; number < progress_.parts(); ++number)
    read_message(on_.tables, table::array_value, part_key(number), *listing.add_parts());
  if (progress_.error().empty()) {
    v1::TreePart whole;
    *whole.mutable_file() = put_tree(on_, listing);
    put_message(on_, table::array_value, part_key(0), whole);
  }
  for (std::uint32_t number = 1; number < progress_.parts(); ++number)
    on_.tables.erase(table::array_value, part_key(number));
}

v1::NamedFile gathered_folder::file() const {
  v1::NamedFile output;
  output.set_name(progress_.name());
  output.set_gather_error(progress_.error());
  if (!progress_.error().empty()) return output;
  v1::TreePart whole;
  if (!read_message(on_.tables, table::array_value, part_key(0), whole))
    throw broken_invariant{"the gathered output " + progress_.name() + " has no row"};
  *output.mutable_file() = whole.file();
  return output;
}

key gathered_folder::part_key(std::uint32_t number) const {
  return array_key(array_.array_id()).u32(gathered_parts_index + output_ * part_numbers + number);
}

v1::TreeListing gathered_folder::take_open_entries() {
  v1::TreeListing all;
  const std::string prefix{gather_key(array_.array_id()).u32(output_).view()};
  for (const std::string& rest : keys_after(on_.tables, table::array_item, prefix)) {
    v1::TreeListing saved;
    read_message(on_.tables, table::array_item, prefix + rest, saved);
    on_.tables.erase(table::array_item, prefix + rest);
    for (v1::TreeEntry& entry : *saved.mutable_entries()) {
      count_gather_read(on_, entry.ByteSizeLong());
      *all.add_entries() = std::move(entry);
    }
  }
  all.MergeFrom(std::exchange(added_, {}));
  progress_.clear_open_paths();
  progress_.clear_open_bytes();
  return all;
}

void gathered_folder::store_part() {
  v1::TreeListing listing = take_open_entries();
  v1::TreePart part;
  if (!listing.entries().empty()) {
    // An item's empty folder comes where the paths in it would.
    const std::string& first = listing.entries(0).path();
    part.set_first_path(first.find('/') == std::string::npos ? first + '/' : first);
  }
  if (const auto normal = normalize_listing(listing); !normal)
    throw broken_invariant{"a gathered listing is invalid: " + normal.failure().message};
  part.set_paths(static_cast<std::uint32_t>(listing.entries_size()));
  *part.mutable_file() = put_tree(on_, listing);
  note_maker(on_, task_id{read_array(on_.tables, array_.array_id()).task_id()}, array_, part.file().tree());
  put_message(on_, table::array_value, part_key(progress_.parts()), part);
  progress_.set_parts(progress_.parts() + 1);
}

void release_gathered_parts(context& on, std::uint64_t array) {
  std::vector<std::string> rows;
  on.tables.scan(table::array_value, array_key(array).u32(gathered_parts_index),
                 [&](std::string_view at, std::string_view) {
                   if (read_u64(at, 0) != array || read_u32(at, 8) == views::shared_spec_index) return false;
                   rows.emplace_back(at);
                   return true;
                 });
  for (const std::string& row : rows) on.tables.erase(table::array_value, row);
}

}  // namespace hive::core
