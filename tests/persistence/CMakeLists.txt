hive_test_program(hive_test_committer SOURCES committer.cpp LINKS hive::persistence)

file(GLOB test_files CONFIGURE_DEPENDS *_test.cpp)
hive_test(persistence_tests PRECOMPILED property_tests SOURCES ${test_files} LINKS hive::persistence hive_test_power LMDB::LMDB)
target_compile_definitions(persistence_tests PRIVATE HIVE_TEST_COMMITTER="$<TARGET_FILE:hive_test_committer>")
add_dependencies(persistence_tests hive_test_committer)
