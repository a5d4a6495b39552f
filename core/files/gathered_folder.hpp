#pragma once

#include <cstddef>
#include <cstdint>
#include <string>

#include "core/state/machine_state.hpp"
#include "hive/v1/array.pb.h"
#include "hive/v1/files.pb.h"

/// Internal to core: builds the folder with one output of all items of an array.
namespace hive::core {

/// The name of the folder of an item without a name. Names of one array have the same length, so they sort in order.
std::string numbered_folder(std::uint32_t index, std::uint32_t count);

/// The entries of an item's output, moved into `folder`. A single file keeps the last name of `path`.
v1::TreeListing in_item_folder(v1::TreeListing output, const std::string& folder, const std::string& path);

/// Counts reading against the row budget: one row, and one more for every KiB.
void count_gather_read(context& on, std::size_t bytes);

/// One command's access to the folder. Whenever its entries fill a tree, they are stored as a part, so no call handles
/// more than a few trees.
class gathered_folder {
 public:
  /// `array` is the status of the array's task. The caller stores `progress`. Both outlive this.
  gathered_folder(context& on, const v1::TaskStatus& array, int output, v1::ArrayGather::Output& progress)
      : on_(on), array_(array), output_(static_cast<std::uint32_t>(output)), progress_(progress) {}

  /// Adds entries that follow all earlier ones. Sets the error in `progress` if they exceed a limit.
  void add(v1::TreeListing entries);
  /// Keeps the entries that are in no part yet for a later command.
  void save();
  /// Stores the folder, unless it has an error. A folder that fits one tree has no parts.
  void close();
  /// The output of the array, after close() or an error.
  [[nodiscard]] v1::NamedFile file() const;

 private:
  [[nodiscard]] key part_key(std::uint32_t number) const;
  v1::TreeListing take_open_entries();
  void store_part();

  context& on_;
  const v1::TaskStatus& array_;
  std::uint32_t output_;
  v1::ArrayGather::Output& progress_;
  v1::TreeListing added_;  // by this command, and in no part yet
};

/// Releases the trees that the array's folders hold while they are built.
void release_gathered_parts(context& on, std::uint64_t array);

}  // namespace hive::core
