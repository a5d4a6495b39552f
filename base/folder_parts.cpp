#include "base/folder_parts.hpp"

#include <algorithm>

#include "base/file_tree.hpp"

namespace hive {
namespace {

tree_parts::const_iterator find_part(const tree_parts& parts, const std::string& path) {
  const auto next = std::partition_point(parts.begin(), parts.end(),
                                         [&](const v1::TreePart& part) { return part.first_path() <= path; });
  return next == parts.begin() ? next : next - 1;
}

}  // namespace

v1::FileRef reference_to_parts(const tree_parts& parts) {
  // References are stored, so this form never changes.
  std::string text = "hive parts 1\n";
  v1::FileRef folder;
  for (const v1::TreePart& part : parts) {
    text += part.file().tree() + " " + std::to_string(part.file().bytes()) + " " + std::to_string(part.paths()) + " ";
    text += part.first_path() + '\0';
    folder.set_bytes(folder.bytes() + part.file().bytes());
  }
  folder.set_tree(sha256_hex(text));
  folder.set_has_parts(true);
  return folder;
}

std::vector<v1::FileRef> parts_below(const tree_parts& parts, const std::string& path) {
  const std::string end = path + static_cast<char>('/' + 1);
  std::vector<v1::FileRef> found;
  for (auto part = find_part(parts, path); part != parts.end() && (path.empty() || part->first_path() < end); ++part)
    found.push_back(part->file());
  return found;
}

const v1::FileRef& part_with_file(const tree_parts& parts, const std::string& path) {
  return find_part(parts, path)->file();
}

}  // namespace hive
