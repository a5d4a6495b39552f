#include "tests/mixed_plans/simulation/simulated_file_store.hpp"

#include <utility>

#include "base/file_tree.hpp"
#include "core/queries/file_queries.hpp"
#include "core/records/file_rows.hpp"

namespace hive::test::mixed {

v1::FilesOutcome simulated_file_store::change(v1::ChangeFiles what, const std::string& action) {
  what.set_hold_ms(hold_ms_);
  v1::Command command;
  *command.mutable_change_files() = std::move(what);
  return node_.require(std::move(command), action).files();
}

simulated_file_store::folder simulated_file_store::new_content() {
  // A tree that was removed never comes back, so a value cannot name it from before its second life.
  const std::string unique = "content " + std::to_string(uploaded_.size());
  if (!random_.is_one_in(3)) return {{"", unique}};
  return {{"a", unique}, {"sub/b", random_.text({"shared", ""})}};
}

void simulated_file_store::put_piece(const std::string& content) {
  const std::string hash = sha256_hex(content);
  v1::ChangeFiles want;
  v1::WantedPiece& piece = *want.mutable_want()->add_pieces();
  piece.set_hash(hash);
  piece.set_bytes(static_cast<std::uint32_t>(content.size()));
  if (change(std::move(want), {}).missing().empty()) return;
  v1::ChangeFiles stored;
  stored.mutable_stored()->set_hash(hash);
  stored.mutable_stored()->set_generation(core::read_piece(node_.tables(), hash).value().generation());
  objects_[stored.stored().generation()] = content;
  change(std::move(stored), {});
}

v1::FileRef simulated_file_store::upload() {
  folder content = new_content();
  if (!uploaded_.empty() && random_.is_one_in(3)) {
    const auto& [tree, earlier] = random_.element_of(uploaded_);
    if (core::read_tree(node_.tables(), tree)) content = earlier;
  }
  v1::ChangeFiles add;
  for (const auto& [path, bytes] : content) {
    v1::TreeEntry& entry = *add.mutable_add_tree()->add_entries();
    entry.set_path(path);
    entry.set_bytes(bytes.size());
    if (bytes.empty()) continue;
    entry.add_pieces(sha256_hex(bytes));
    put_piece(bytes);
  }
  v1::FileRef file = change(std::move(add), {}).file();
  node_.note(concat({"upload the ", content.size() == 1 ? "file " : "folder ", file.tree()}));
  uploaded_[file.tree()] = std::move(content);
  return file;
}

std::string simulated_file_store::upload_value() { return to_json_reference(upload()); }

void simulated_file_store::remove_trash() {
  v1::ChangeFiles removed;
  for (const v1::ChangeFiles::Object& object : core::list_trash(node_.tables(), SIZE_MAX)) {
    objects_.erase(object.generation());
    removed.mutable_removed()->add_generations(object.generation());
  }
  if (removed.has_removed()) change(std::move(removed), "remove unused pieces from the store");
}

result<void> simulated_file_store::read(const std::string& tree) const {
  const auto listing = core::get_tree(node_.tables(), tree);
  if (!listing) return listing.failure();
  for (const v1::TreeEntry& entry : listing->entries()) {
    for (const std::string& hash : entry.pieces()) {
      const auto object = core::find_piece(node_.tables(), tree, hash);
      if (!object) return object.failure();
      const auto found = objects_.find(object->generation());
      if (found == objects_.end() || sha256_hex(found->second) != hash)
        return error{errc::data_loss, "the store lacks piece " + hash, {}};
    }
  }
  return {};
}

}  // namespace hive::test::mixed
