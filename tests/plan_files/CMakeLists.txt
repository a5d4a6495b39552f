hive_test(plan_files_tests
  SOURCES argo_test.cpp argo_refusals_test.cpp argo_rules_test.cpp graph_test.cpp malformed_plans_test.cpp
          read_plan_test.cpp plan_warnings_test.cpp wfformat_test.cpp plan_outcomes_test.cpp plan_player.cpp
  LINKS hive::plan_files hive::core nlohmann_json::nlohmann_json)
target_compile_definitions(plan_files_tests PRIVATE HIVE_PLAN_OUTCOMES="${CMAKE_CURRENT_SOURCE_DIR}/outcomes")
add_subdirectory(exact)
add_subdirectory(sub_plans)
