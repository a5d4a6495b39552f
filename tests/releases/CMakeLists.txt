# See README.md.
hive_script_test(NAME release_version COMMAND ${PROJECT_SOURCE_DIR}/scripts/dev/releases/set-version --check)
hive_script_test(NAME release_workload
                 COMMAND ${PROJECT_SOURCE_DIR}/scripts/dev/suites/test-python -q -p no:cacheprovider ${CMAKE_CURRENT_SOURCE_DIR}/workload)
set(workload_environment HIVED=${CMAKE_RUNTIME_OUTPUT_DIRECTORY}/hived PYTHONPATH=${PROJECT_SOURCE_DIR}/python/src)
# In a fresh checkout, this test also installs the Python and npm packages and compiles the TypeScript package.
set_tests_properties(release_workload PROPERTIES ENVIRONMENT "${workload_environment}" TIMEOUT 900)
set_tests_properties(release_workload PROPERTIES LABELS "long;compatibility")
hive_test(stable_hash_tests PRECOMPILED actor_tests SOURCES stable_hashes_test.cpp LINKS hive::gateway hive::actors)
