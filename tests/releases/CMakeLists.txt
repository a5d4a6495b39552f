# See README.md.
hive_script_test(NAME release_version COMMAND ${PROJECT_SOURCE_DIR}/scripts/dev/releases/set-version --check)
hive_script_test(NAME release_stored_fields COMMAND python3 ${CMAKE_CURRENT_SOURCE_DIR}/stored_fields/check.py)

function(hive_release_test name folder labels)
  hive_script_test(NAME ${name} COMMAND ${hive_test_python} -B -m pytest -q -p no:cacheprovider ${CMAKE_CURRENT_SOURCE_DIR}/${folder})
  set(variables HIVED=${CMAKE_RUNTIME_OUTPUT_DIRECTORY}/hived PYTHONPATH=${PROJECT_SOURCE_DIR}/python/src)
  # In a fresh checkout, a test also installs the Python and npm packages and compiles the TypeScript package.
  set_tests_properties(${name} PROPERTIES ENVIRONMENT "${variables}" LABELS "${labels}" TIMEOUT 900)
endfunction()
hive_release_test(release_workload workload "long;compatibility")
hive_release_test(release_journals old_journals compatibility)
hive_release_test(release_refused_definitions refused_definitions compatibility)
hive_release_test(release_requests frozen_requests compatibility)
hive_release_test(release_upgrade_steps guides "")

hive_test(stable_hash_tests PRECOMPILED actor_tests SOURCES stable_hashes_test.cpp LINKS hive::gateway hive::actors)
