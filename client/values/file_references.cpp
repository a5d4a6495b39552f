#include "client/values/file_references.hpp"

#include <charconv>
#include <set>

#include "base/json_scanner.hpp"
#include "client/values.hpp"

namespace hive::detail {
namespace {

bool is_tree(std::string_view text) {
  return text.size() == 64 && text.find_first_not_of("0123456789abcdef") == std::string_view::npos;
}

}  // namespace

void json_writer::file_reference(std::string_view tree, std::uint64_t size) {
  if (!is_tree(tree)) refuse("is not a stored file; get one from upload()");
  open('{');
  write_entry(*this, "$file", tree);
  write_entry(*this, "bytes", size);
  close('}');
}

void json_reader::file_reference(std::string& tree, std::uint64_t& size) {
  constexpr const char* description = R"(a file, {"$file": HASH, "bytes": N})";
  std::optional<std::string> found_tree;
  std::optional<std::uint64_t> found_size;
  take(json_token::begin_object, description);
  while (const auto key = next_key()) {
    if (key == "$file") {
      read_member(*this, *key, found_tree);
    } else if (key == "bytes") {
      read_member(*this, *key, found_size);
    } else {
      raw();
    }
  }
  if (!found_tree || !found_size || !is_tree(*found_tree)) refuse(std::string{"must be "} + description);
  tree = std::move(*found_tree);
  size = *found_size;
}

google::protobuf::RepeatedPtrField<v1::FileRef> files_in(std::string_view json) {
  google::protobuf::RepeatedPtrField<v1::FileRef> files;
  if (json.find("\"$file\"") == std::string_view::npos) return files;
  struct candidate {
    std::string tree;
    std::optional<std::uint64_t> size;
  };
  std::vector<candidate> open_objects;
  std::set<std::string> seen;
  json_scanner scanner{json};
  std::string_view previous_key;
  for (auto token = scanner.next(); token != json_token::done && token != json_token::invalid; token = scanner.next()) {
    const std::string_view text = scanner.token();
    if (token == json_token::begin_object) {
      open_objects.emplace_back();
    } else if (token == json_token::string && previous_key == "\"$file\"") {
      open_objects.back().tree = json_string_value(text);
    } else if (token == json_token::number && previous_key == "\"bytes\"") {
      std::uint64_t size = 0;
      if (std::from_chars(text.begin(), text.end(), size).ptr == text.end()) open_objects.back().size = size;
    } else if (token == json_token::end_object) {
      if (const auto& [tree, size] = open_objects.back(); size && is_tree(tree) && seen.insert(tree).second) {
        v1::FileRef& reference = *files.Add();
        reference.set_tree(tree);
        reference.set_bytes(*size);
      }
      open_objects.pop_back();
    }
    previous_key = token == json_token::key ? text : std::string_view{};
  }
  return files;
}

}  // namespace hive::detail
