hive_test(hivectl_tests PRECOMPILED actor_tests SOURCES cluster_commands_test.cpp cluster_recovery_test.cpp command_line_test.cpp fake_member.cpp help_examples_test.cpp text_width_test.cpp timeout_test.cpp tls_commands_test.cpp top_view_test.cpp yaml_text_test.cpp
                  apply/stored_work_test.cpp ${PROJECT_SOURCE_DIR}/tests/integration/support/process.cpp
          LINKS hive::hivectl_commands hive::executor hive::messages hive::actors hive::persistence hive::replication hive::gate nlohmann_json::nlohmann_json)
add_dependencies(hivectl_tests hivectl hive-worker hived hive-bench)
target_compile_definitions(hivectl_tests PRIVATE HIVE_PROGRAM_FOLDER="${CMAKE_RUNTIME_OUTPUT_DIRECTORY}")
add_subdirectory(arguments)
add_subdirectory(storage)
