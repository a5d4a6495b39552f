#include "base/file_tree.hpp"

#include <algorithm>
#include <array>
#include <new>
#include <set>
#include <unordered_map>

#include "base/folder_parts.hpp"
#include "base/hex_text.hpp"
#include "base/sha256.hpp"
#include "base/text.hpp"
#include "base/utf8.hpp"

namespace hive {
namespace {

constexpr std::size_t sha256_digits = 64;
constexpr std::size_t file_name_bytes_max = 255;

std::string path_text_fault(std::string_view text) {
  if (text.empty()) return "is empty";
  if (text.size() > tree_path_bytes_max) return "is longer than " + std::to_string(tree_path_bytes_max) + " bytes";
  if (text.front() == '/') return "is absolute";
  if (!is_utf8(text) || text.find('\0') != std::string_view::npos) return "is not UTF-8 text";
  return {};
}

/// A target may go up only at its start, where it passes real folders. Further on, a name could be another link.
std::string link_fault(const v1::TreeEntry& link) {
  if (const std::string fault = path_text_fault(link.target()); !fault.empty())
    return "is a link whose target " + fault;
  std::size_t depth = split(link.path(), '/').size() - 1;
  bool has_gone_down = false;
  for (const std::string_view name : split(link.target(), '/')) {
    if (name != "..") {
      has_gone_down = has_gone_down || (!name.empty() && name != ".");
      continue;
    }
    if (has_gone_down) return "is a link whose target has '..' after a name";
    if (depth == 0) return "is a link that leads out of the tree";
    --depth;
  }
  return {};
}

std::string content_fault(const v1::TreeEntry& entry) {
  const bool is_file = entry.kind() == v1::TreeEntry::FILE;
  if (!v1::TreeEntry::Kind_IsValid(entry.kind())) return "has an unknown kind";
  if (!is_file && (entry.bytes() != 0 || !entry.pieces().empty() || entry.is_executable()))
    return "is not a file, but has bytes, pieces or the executable bit";
  if (entry.kind() == v1::TreeEntry::LINK) return link_fault(entry);
  if (!entry.target().empty()) return "has a target, but is not a link";
  if (entry.bytes() > tree_bytes_max) return "is larger than 100 GiB";
  const std::uint64_t count = (entry.bytes() + piece_bytes_max - 1) / piece_bytes_max;
  if (count != static_cast<std::uint64_t>(entry.pieces_size()))
    return "must have " + std::to_string(count) + " pieces, one for each 4 MiB";
  const bool are_hashes = std::all_of(entry.pieces().begin(), entry.pieces().end(), is_sha256_hex);
  return are_hashes ? "" : "has a piece that is not a SHA-256 in lower-case hexadecimal";
}

error bad_listing(std::string message) { return {errc::invalid_argument, std::move(message), "entries"}; }

error bad_entry(const v1::TreeEntry& entry, const std::string& fault) {
  return bad_listing("the path '" + as_utf8(entry.path().substr(0, tree_path_bytes_max)) + "' " + fault);
}

/// Refuses a path that stands twice or leads through a file or link, and drops the folders that are not empty.
result<void> resolve_folders(v1::TreeListing& listing) {
  std::unordered_map<std::string_view, v1::TreeEntry::Kind> kinds;
  for (const v1::TreeEntry& entry : listing.entries()) {
    if (!kinds.emplace(entry.path(), entry.kind()).second) return bad_entry(entry, "is listed twice");
  }
  std::set<std::string, std::less<>> implied;
  for (const v1::TreeEntry& entry : listing.entries()) {
    const std::string_view path = entry.path();
    for (std::size_t end = path.find('/'); end != std::string_view::npos; end = path.find('/', end + 1)) {
      const auto above = kinds.find(path.substr(0, end));
      if (above == kinds.end()) continue;
      if (above->second == v1::TreeEntry::LINK) return bad_entry(entry, "leads through a link");
      if (above->second == v1::TreeEntry::FILE) return bad_entry(entry, "leads through a file");
      implied.emplace(above->first);
    }
  }
  auto& entries = *listing.mutable_entries();
  entries.erase(std::remove_if(entries.begin(), entries.end(),
                               [&](const v1::TreeEntry& entry) { return implied.contains(entry.path()); }),
                entries.end());
  return {};
}

}  // namespace

std::string sha256_hex(std::string_view bytes) { return to_hex(sha256_bytes(bytes)); }

bool is_sha256_hex(std::string_view text) { return text.size() == sha256_digits && is_lower_hex(text); }

std::string path_fault(std::string_view path) {
  if (std::string fault = path_text_fault(path); !fault.empty()) return fault;
  for (const std::string_view name : split(path, '/')) {
    if (name == "..") return "contains '..'";
    if (name.empty() || name == ".") return "contains '.' or an empty name";
    if (name.size() > file_name_bytes_max) return "contains a name of more than 255 bytes";
  }
  return {};
}

result<void> normalize_listing(v1::TreeListing& listing, std::size_t bytes_max) {
  if (listing.entries_size() > tree_paths_max)
    return bad_listing("a tree can have at most 10000 paths, got " + std::to_string(listing.entries_size()));
  listing.DiscardUnknownFields();
  listing.clear_parts();  // only a gather makes them
  std::uint64_t bytes = 0;
  for (v1::TreeEntry& entry : *listing.mutable_entries()) {
    if (entry.kind() == v1::TreeEntry::KIND_UNSPECIFIED) entry.set_kind(v1::TreeEntry::FILE);
    std::string fault = is_single_file(listing) ? "" : path_fault(entry.path());
    if (fault.empty()) fault = content_fault(entry);
    if (!fault.empty()) return bad_entry(entry, fault);
    bytes += entry.bytes();
  }
  if (bytes > tree_bytes_max) return bad_listing("a tree can have at most 100 GiB");
  if (listing.ByteSizeLong() > bytes_max)
    return bad_listing("the paths and hashes of a tree exceed " + std::to_string(bytes_max >> 20U) + " MiB");
  if (auto resolved = resolve_folders(listing); !resolved) return resolved;
  std::sort(listing.mutable_entries()->pointer_begin(), listing.mutable_entries()->pointer_end(),
            [](const v1::TreeEntry* left, const v1::TreeEntry* right) { return left->path() < right->path(); });
  return {};
}

v1::FileRef reference_to(const v1::TreeListing& listing) {
  if (!listing.parts().empty()) return reference_to_parts(listing.parts());
  // References are stored, so this form never changes. No path or target contains a NUL.
  std::string text = "hive tree 1\n";
  v1::FileRef file;
  for (const v1::TreeEntry& entry : listing.entries()) {
    text += std::to_string(entry.kind()) + (entry.is_executable() ? "x" : "-") + std::to_string(entry.bytes()) + " ";
    text += entry.path() + '\0' + entry.target() + '\0';
    for (const std::string& piece : entry.pieces()) text += piece;
    text += '\n';
    file.set_bytes(file.bytes() + entry.bytes());
  }
  file.set_tree(sha256_hex(text));
  return file;
}

bool is_single_file(const v1::TreeListing& listing) {
  return listing.entries_size() == 1 && listing.entries(0).path().empty() &&
         listing.entries(0).kind() == v1::TreeEntry::FILE;
}

std::uint32_t piece_bytes(const v1::TreeEntry& file, int index) {
  const std::uint64_t left = file.bytes() - static_cast<std::uint64_t>(index) * piece_bytes_max;
  return static_cast<std::uint32_t>(std::min<std::uint64_t>(left, piece_bytes_max));
}

std::string to_json_reference(const v1::FileRef& file) {
  return R"({"$file":")" + file.tree() + R"(","bytes":)" + std::to_string(file.bytes()) + "}";
}

std::vector<std::string> trees_named_in(std::string_view json) {
  constexpr std::string_view mark = R"("$file")";
  std::set<std::string_view> seen;
  std::vector<std::string> trees;
  for (std::size_t at = json.find(mark); at != std::string_view::npos; at = json.find(mark, at)) {
    at += mark.size();
    const std::size_t quote = json.find_first_not_of(": \t\r\n", at);
    if (quote == std::string_view::npos || json[quote] != '"') continue;
    const std::string_view tree = json.substr(quote + 1, sha256_digits);
    if (is_sha256_hex(tree) && seen.insert(tree).second) trees.emplace_back(tree);
  }
  return trees;
}

}  // namespace hive
