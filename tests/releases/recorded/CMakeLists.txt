file(GLOB test_files CONFIGURE_DEPENDS *_test.cpp)
hive_test(recorded_tests PRECOMPILED actor_tests SOURCES recording.cpp ${test_files} LINKS hive_test_node hive_test_power hive::actors LABELS integration)

# scripts/dev/releases/record-release compiles the recorder against a release. This target keeps it compiling for the next one.
hive_test_program(hive_test_recorder PRECOMPILED rules SOURCES record.cpp LINKS hive_test_model hive::persistence hive::replication)

# release_workload finishes the recorded C++ runs with this program.
hive_test_program(hive_workload_app SOURCES ../workload/app.cpp LINKS hive::client)
