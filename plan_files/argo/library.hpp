#pragma once

#include <deque>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "plan_files/argo/fields.hpp"

namespace hive::plan_files {

/// The documents of a workflow's file, and the WorkflowTemplates that it can refer to. Fields that it returns are valid
/// as long as it lives.
class argo_library {
 public:
  /// `folder`: where other files with templates are looked for, once one is needed; nothing: nowhere. Throws refusal
  /// for invalid YAML.
  argo_library(std::string_view text, std::string_view file_name, std::optional<std::string> folder);

  /// The only document of the file, or else its only Workflow or CronWorkflow. Throws refusal if there is none.
  argo_map workflow();

  /// The spec that a `templateRef` or `workflowTemplateRef` names. Nothing, and told, if it is missing or ambiguous.
  std::optional<argo_map> find_spec(const argo_map& reference, argo_findings& findings);

  /// Whether the text occurs in a document that has been used so far.
  [[nodiscard]] bool mentions(std::string_view text) const;

 private:
  struct document {
    std::string text;
    field root;
    std::string kind;
    std::string name;
    bool is_used = false;
  };

  void add_documents(std::string_view text, std::string_view file_name);
  void read_folder();
  std::vector<document*> find_all(const std::string& kind, const std::string& name);

  std::optional<std::string> folder_;  // until it has been read
  std::deque<std::string> file_names_;
  std::deque<document> documents_;
};

}  // namespace hive::plan_files
