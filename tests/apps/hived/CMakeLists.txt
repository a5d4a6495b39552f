# hived as a process, driven by bare actor messages (the SDK has tests of its own).
hive_test(hived_tests PRECOMPILED actor_tests SOURCES hived_test.cpp ${PROJECT_SOURCE_DIR}/tests/integration/support/process.cpp
          LINKS hive::messages nlohmann_json::nlohmann_json LABELS integration)
target_compile_definitions(hived_tests PRIVATE HIVED_PROGRAM="$<TARGET_FILE:hived>")
add_dependencies(hived_tests hived)
