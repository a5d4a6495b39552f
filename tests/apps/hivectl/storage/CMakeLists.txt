hive_test(storage_command_tests PRECOMPILED property_tests SOURCES interrupted_commands_test.cpp row_repair_test.cpp
          LINKS hive::persistence hive_test_power LMDB::LMDB)
add_dependencies(storage_command_tests hivectl)
target_compile_definitions(storage_command_tests PRIVATE HIVE_TEST_HIVECTL="$<TARGET_FILE:hivectl>")
