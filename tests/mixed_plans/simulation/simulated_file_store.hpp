#pragma once

#include <cstddef>
#include <cstdint>
#include <map>
#include <string>
#include <vector>

#include "base/result.hpp"
#include "tests/mixed_plans/simulation/simulated_node.hpp"

namespace hive::test::mixed {

/// The objects of the file store, and the commands with which a node uploads and removes them.
class simulated_file_store {
 public:
  simulated_file_store(dice& random, simulated_node& node, std::int64_t hold_ms)
      : random_(random), node_(node), hold_ms_(hold_ms) {}

  /// Uploads a new file or folder, or one that is still stored.
  v1::FileRef upload();
  /// The same as {"$file": ...}.
  std::string upload_value();
  /// Removes the objects that the rules have marked.
  void remove_trash();

  /// Reads every piece of a tree.
  [[nodiscard]] result<void> read(const std::string& tree) const;
  [[nodiscard]] std::size_t object_count() const { return objects_.size(); }

 private:
  using folder = std::map<std::string, std::string>;  // contents by path; a single file has the empty path

  folder new_content();
  void put_piece(const std::string& content);
  v1::FilesOutcome change(v1::ChangeFiles what, const std::string& action);

  dice& random_;
  simulated_node& node_;
  std::int64_t hold_ms_;
  std::map<std::uint64_t, std::string> objects_;  // by generation
  std::map<std::string, folder> uploaded_;        // by tree
};

}  // namespace hive::test::mixed
