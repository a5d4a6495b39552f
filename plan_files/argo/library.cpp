#include "plan_files/argo/library.hpp"

#include <algorithm>
#include <filesystem>
#include <functional>
#include <system_error>
#include <utility>

#include "plan_files/file_text.hpp"
#include "plan_files/yaml/json_escapes.hpp"

namespace hive::plan_files {
namespace {

constexpr std::size_t documents_max = 1'000;  // in one file
constexpr std::size_t template_files_max = 10'000;
constexpr std::uintmax_t template_file_bytes_max = 4 << 20;

bool starts_document(std::string_view line) {
  return line.starts_with("---") && (line.size() == 3 || std::string_view{" \t\r"}.find(line[3]) != std::string::npos);
}

bool has_content(std::string_view line) {
  if (starts_document(line)) line.remove_prefix(3);
  const std::size_t first = line.find_first_not_of(" \t\r");
  return first != std::string_view::npos && line[first] != '#' && line[0] != '%' && !line.starts_with("...");
}

/// Each starts with empty lines in the place of those before it, so that its line numbers are the file's.
std::vector<std::string> split_documents(std::string_view text, std::string_view file_name) {
  std::vector<std::string> documents(1);
  bool is_filled = false;
  for (std::size_t number = 0; !text.empty(); ++number) {
    const std::string_view line = text.substr(0, text.find('\n'));
    if (is_filled && starts_document(line)) {
      if (documents.size() == documents_max)
        refuse({file_name, {}, {}}, "has more than " + std::to_string(documents_max) + " documents");
      documents.emplace_back(number, '\n');
      is_filled = false;
    }
    is_filled = is_filled || has_content(line);
    const std::size_t taken = std::min(line.size() + 1, text.size());
    documents.back() += text.substr(0, taken);
    text.remove_prefix(taken);
  }
  if (!is_filled && documents.size() > 1) documents.pop_back();
  return documents;
}

yaml_node member_of(const yaml_node& mapping, std::string_view name) {
  for (const auto& [key, value] : mapping.entries()) {
    if (key.text() == name) return value;
  }
  return {};
}

}  // namespace

argo_library::argo_library(std::string_view text, std::string_view file_name, std::optional<std::string> folder)
    : folder_(std::move(folder)) {
  add_documents(text, file_name);
}

void argo_library::add_documents(std::string_view text, std::string_view file_name) {
  const std::string& kept_name = file_names_.emplace_back(file_name);
  const auto converted = json_as_yaml(text);
  const tree_visitor visitor{[](const yaml_node&, const yaml_node&) {}, [](std::size_t, const yaml_node&) {}};
  for (std::string& part : split_documents(converted ? std::string_view{*converted} : text, kept_name)) {
    const yaml_node root = read_tree(part, kept_name, visitor);
    documents_.push_back({std::move(part),
                          {kept_name, {}, root},
                          member_of(root, "kind").text(),
                          member_of(member_of(root, "metadata"), "name").text(),
                          false});
  }
}

argo_map argo_library::workflow() {
  std::vector<document*> found;
  for (document& one : documents_) {
    if (documents_.size() == 1 || one.kind == "Workflow" || one.kind == "CronWorkflow") found.push_back(&one);
  }
  if (found.size() != 1) {
    refuse(found.empty() ? documents_[1].root : found[1]->root,
           "a file with several documents must have exactly one Workflow or CronWorkflow");
  }
  found.front()->is_used = true;
  return argo_map{found.front()->root};
}

void argo_library::read_folder() {
  namespace fs = std::filesystem;
  std::vector<std::string> paths;
  std::error_code problem;
  for (fs::directory_iterator entry{*std::exchange(folder_, std::nullopt), problem};
       !problem && entry != fs::directory_iterator{} && paths.size() < template_files_max; entry.increment(problem)) {
    const fs::path& path = entry->path();
    std::error_code unknown;
    if (path.extension() != ".yaml" && path.extension() != ".yml" && path.extension() != ".json") continue;
    if (!entry->is_regular_file(unknown) || entry->file_size(unknown) > template_file_bytes_max) continue;
    if (!fs::equivalent(path, file_names_.front(), unknown)) paths.push_back(path.lexically_normal().string());
  }
  std::sort(paths.begin(), paths.end());
  for (const std::string& path : paths) {
    const auto text = read_file_text(path);
    if (!text || text->find("WorkflowTemplate") == std::string::npos) continue;
    try {
      add_documents(*text, path);
    } catch (const refusal&) {
      continue;  // a broken neighbor matters only if it has the template, which is then reported as missing
    }
  }
}

std::vector<argo_library::document*> argo_library::find_all(const std::string& kind, const std::string& name) {
  std::vector<document*> found;
  for (document& one : documents_) {
    if (one.kind == kind && one.name == name) found.push_back(&one);
  }
  return found;
}

std::optional<argo_map> argo_library::find_spec(const argo_map& reference, argo_findings& findings) {
  const std::string kind = reference.is_set("clusterScope") ? "ClusterWorkflowTemplate" : "WorkflowTemplate";
  const std::string name = read_text(reference.require("name"));
  if (folder_ && find_all(kind, name).empty()) read_folder();
  std::vector<document*> found = find_all(kind, name);
  const auto is_own = [&](const document* one) { return one->root.file_name == file_names_.front(); };
  if (std::any_of(found.begin(), found.end(), is_own)) std::erase_if(found, std::not_fn(is_own));
  if (found.empty()) {
    findings.leave_out(reference.where(), "the " + kind + " '" + name + "' is not in this file or its folder");
    return std::nullopt;
  }
  if (found.size() > 1) {
    findings.add_mistake(reference.where(), "the " + kind + " '" + name + "' is in both " +
                                                std::string{found[0]->root.file_name} + " and " +
                                                std::string{found[1]->root.file_name});
    return std::nullopt;
  }
  found.front()->is_used = true;
  return argo_map{argo_map{found.front()->root}.require("spec")};
}

bool argo_library::mentions(std::string_view text) const {
  return std::any_of(documents_.begin(), documents_.end(),
                     [&](const document& one) { return one.is_used && one.text.find(text) != std::string::npos; });
}

}  // namespace hive::plan_files
