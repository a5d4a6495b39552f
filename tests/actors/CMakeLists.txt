hive_test_program(hive_test_installer SOURCES replicator/installer.cpp LINKS hive::actors)

file(GLOB test_files CONFIGURE_DEPENDS */*_test.cpp)
hive_batch(context events front writer)
hive_batch(entries node placement plans timers workers)
hive_batch(replicator senders)
hive_test(actors_tests PRECOMPILED actor_tests SOURCES ${test_files} LINKS hive::actors hive_test_model hive_test_power)
target_compile_definitions(actors_tests PRIVATE HIVE_SCENARIOS="${CMAKE_CURRENT_SOURCE_DIR}/writer/scenarios"
                                                HIVE_TEST_INSTALLER="$<TARGET_FILE:hive_test_installer>")
add_dependencies(actors_tests hive_test_installer)
