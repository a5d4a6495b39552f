# hive::plan_files: plan documents from YAML, JSON, Argo and WfFormat files; graphs as dot and mermaid.
hive_library(plan_files PRECOMPILED rules
  SOURCES argo.cpp argo/dag.cpp argo/depends.cpp argo/expression.cpp argo/fields.cpp argo/findings.cpp argo/flattener.cpp
          argo/artifacts.cpp argo/library.cpp argo/pods.cpp argo/relocation.cpp argo/sub_plan.cpp
          argo/graph.cpp argo/locks.cpp argo/loop.cpp argo/schedule.cpp argo/scope.cpp
          argo/templates.cpp argo/text.cpp argo/when.cpp argo/work.cpp
          document_reader.cpp file_text.cpp graph.cpp plan_checks.cpp plan_warnings.cpp submitted_file.cpp wfformat.cpp
          steps/file_fields.cpp steps/item_fields.cpp steps/process_fields.cpp steps/rule_fields.cpp steps/step_reader.cpp
          steps/sub_plan_fields.cpp included_files.cpp default_cache.cpp
          yaml/anchor_escapes.cpp yaml/json_escapes.cpp yaml/tab_repair.cpp
          yaml/yaml_events.cpp yaml/yaml_expansion.cpp yaml/yaml_json.cpp yaml/yaml_reader.cpp yaml/yaml_tree.cpp
  LINKS hive::base hive::core PRIVATE_LINKS libyaml::libyaml nlohmann_json::nlohmann_json Threads::Threads)
