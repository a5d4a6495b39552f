#include "plan_files/argo/pods.hpp"

#include <algorithm>
#include <string>

namespace hive::plan_files {
namespace {

bool sets_only_resources(const yaml_node& container) {
  const auto& entries = container.entries();
  return container.is_mapping() && std::all_of(entries.begin(), entries.end(), [](const auto& entry) {
           return entry.first.text() == "resources" || (entry.first.text() == "name" && entry.second.text() == "main");
         });
}

bool patches_only_resources(const field& where) {
  std::string text = read_text(where);
  for (std::size_t open = text.find("{{"); open != std::string::npos; open = text.find("{{", open)) {
    const std::size_t close = text.find("}}", open);
    if (close == std::string::npos) return false;
    text.replace(open, close + 2 - open, "tag");
  }
  try {
    const tree_visitor visitor{[](const yaml_node&, const yaml_node&) {}, [](std::size_t, const yaml_node&) {}};
    const yaml_node patch = read_tree(text, where.file_name, visitor);
    return patch.is_mapping() && std::all_of(patch.entries().begin(), patch.entries().end(), [](const auto& entry) {
             const auto& containers = entry.second.items();
             return entry.first.text() == "containers" && entry.second.is_list() &&
                    std::all_of(containers.begin(), containers.end(), sets_only_resources);
           });
  } catch (const refusal&) {
    return false;
  }
}

}  // namespace

void check_pod_resources(const argo_map& from, argo_findings& findings) {
  constexpr const char* ignored = "is ignored: steps run on any worker, with the resources that it has";
  if (const auto claims = from.find("resourceClaims")) findings.add_notice(*claims, ignored);
  const auto patch = from.find("podSpecPatch");
  if (!patch) return;
  if (patches_only_resources(*patch)) {
    findings.add_notice(*patch, ignored);
  } else {
    findings.leave_out(*patch, "is not supported: steps do not run in pods");
  }
}

}  // namespace hive::plan_files
