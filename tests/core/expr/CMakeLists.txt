hive_test(expr_tests
          SOURCES bounds_test.cpp conformance_test.cpp documentation_test.cpp evaluation_test.cpp exact_values_test.cpp
                  expression_test.cpp json_scanners_test.cpp json_template_test.cpp
                  json_test.cpp property_test.cpp reference_evaluator.cpp regex_test.cpp text_template_test.cpp
          LINKS hive::expr nlohmann_json::nlohmann_json)
target_compile_definitions(expr_tests PRIVATE HIVE_SOURCE_DIR="${PROJECT_SOURCE_DIR}")
add_subdirectory(shell)
