# hive::plan_files: plan documents from YAML, JSON, Argo and WfFormat files; graphs as dot and mermaid.
hive_library(plan_files
  SOURCES argo.cpp argo/dag.cpp argo/depends.cpp argo/expression.cpp argo/fields.cpp argo/findings.cpp argo/flattener.cpp
          argo/graph.cpp argo/loop.cpp argo/scope.cpp argo/templates.cpp argo/text.cpp argo/when.cpp argo/work.cpp
          document_reader.cpp file_text.cpp graph.cpp item_fields.cpp plan_checks.cpp plan_warnings.cpp process_fields.cpp rule_fields.cpp step_reader.cpp
          wfformat.cpp yaml_events.cpp yaml_json.cpp yaml_reader.cpp yaml_tree.cpp
  LINKS hive::base hive::core PRIVATE_LINKS libyaml::libyaml nlohmann_json::nlohmann_json)
