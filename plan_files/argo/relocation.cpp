#include "plan_files/argo/relocation.hpp"

#include <algorithm>
#include <cctype>
#include <filesystem>
#include <string_view>
#include <vector>

#include "plan_files/argo/findings.hpp"

namespace hive::plan_files {
namespace {

bool is_name_letter(char letter) {
  return std::isalnum(static_cast<unsigned char>(letter)) != 0 || letter == '_' || letter == '-' || letter == '.';
}

/// The places where `word` is a whole path, or the start of one.
std::vector<std::size_t> find_paths(std::string_view text, std::string_view word) {
  std::vector<std::size_t> places;
  for (std::size_t at = text.find(word); at != std::string_view::npos; at = text.find(word, at + 1)) {
    const std::size_t end = at + word.size();
    const char before = at == 0 ? ' ' : text[at - 1];
    const bool is_continued = is_name_letter(before) || std::string_view{"/:})~"}.find(before) != std::string::npos;
    if (!is_continued && (end == text.size() || !is_name_letter(text[end]))) places.push_back(at);
  }
  return places;
}

/// All texts of a payload, one to a line.
void join_texts(const json& value, std::string& text) {
  if (value.is_string()) text += value.get_ref<const std::string&>() + "\n";
  if (!value.is_structured()) return;
  for (const json& part : value) join_texts(part, text);
}

/// Where the command first changes its directory, and where that call's argument starts at the latest.
std::size_t find_directory_change(std::string_view text) {
  std::size_t first = std::string_view::npos;
  for (const std::string_view word : {"cd ", "pushd ", "chdir("}) {
    for (std::size_t at = text.find(word); at != std::string_view::npos; at = text.find(word, at + 1)) {
      const bool is_word = at == 0 || std::isalnum(static_cast<unsigned char>(text[at - 1])) == 0;
      if (is_word) first = std::min(first, at + word.size() + 1);  // with a quote
    }
  }
  return first;
}

void replace_paths(json& value, const std::string& path, const std::string& name) {
  if (value.is_structured()) {
    for (json& part : value) replace_paths(part, path, name);
  } else if (value.is_string()) {
    auto& text = value.get_ref<std::string&>();
    const std::vector<std::size_t> places = find_paths(text, path);
    for (auto at = places.rbegin(); at != places.rend(); ++at) text.replace(*at, path.size(), "./" + name);
  }
}

}  // namespace

void argo_relocation::check(const std::string& path, bool is_output, const std::string& name) const {
  if (payload_.contains("cwd")) throw argo_unsupported{"cannot be combined with 'workingDir'"};
  for (const auto& other : names_) {
    if (path.starts_with(other.first + "/") || other.first.starts_with(path + "/"))
      throw argo_unsupported{path + " and " + other.first + " overlap, which is not supported"};
  }
  std::string text;
  join_texts(payload_, text);
  std::vector<std::size_t> places = find_paths(text, path);
  const auto is_whole = [&](std::size_t at) { return text[at + path.size()] != '/'; };
  if (is_output && !places.empty() && std::none_of(places.begin(), places.end(), is_whole))
    throw argo_unsupported{"the command must create the folder " + path + ", because steps start in an empty one"};
  // An image's working directory is the root, unless it says otherwise.
  for (const std::string& relative : {name, "./" + name}) {
    if (path != "/" + name) break;
    for (const std::size_t at : find_paths(text, relative)) places.push_back(at);
  }
  if (places.empty())
    throw argo_unsupported{"the command must name " + path + ", because the file is moved into the step's folder"};
  if (*std::max_element(places.begin(), places.end()) > find_directory_change(text))
    throw argo_unsupported{"the command changes its directory before it uses " + path +
                           ", which is moved into the step's folder"};
}

std::string argo_relocation::move(std::string path, bool is_output) {
  while (path.ends_with('/')) path.pop_back();
  if (const auto known = names_.find(path); known != names_.end()) return known->second;
  if (!path.starts_with('/') || std::filesystem::path{path}.lexically_normal().string() != path)
    throw argo_unsupported{"the path must be absolute, without '.' and '..'"};
  std::string name = path.substr(path.rfind('/') + 1);
  while (std::any_of(names_.begin(), names_.end(), [&](const auto& other) { return other.second == name; }))
    name.insert(0, std::to_string(names_.size()) + "-");
  check(path, is_output, name);
  names_.emplace(path, name);
  return name;
}

json argo_relocation::payload() const {
  json moved = payload_;
  for (const auto& [path, name] : names_) replace_paths(moved, path, name);
  return moved;
}

}  // namespace hive::plan_files
