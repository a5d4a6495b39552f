# Installs the SDK to a folder of its own and builds against it what a user would build.
set(consumers ${CMAKE_CURRENT_SOURCE_DIR}/consumer)
if(EXISTS ${PROJECT_SOURCE_DIR}/examples/CMakeLists.txt)
  list(APPEND consumers ${PROJECT_SOURCE_DIR}/examples)
endif()
hive_script_test(NAME install_package
                 COMMAND ${CMAKE_COMMAND} "-DBUILD=${PROJECT_BINARY_DIR}" "-DCONSUMERS=${consumers}"
                         "-DCOMPILER=${CMAKE_CXX_COMPILER}" "-DSANITIZE=${HIVE_SANITIZE}"
                         -P ${CMAKE_CURRENT_SOURCE_DIR}/install_package.cmake)
set_tests_properties(install_package PROPERTIES LABELS packaging TIMEOUT 900)

if(NOT HIVE_SANITIZE AND NOT HIVE_SANITIZE_THREADS)
  # Compiles the SDK once more, as a part of another project.
  hive_script_test(NAME install_subproject
                   COMMAND ${CMAKE_COMMAND} "-DSOURCE=${PROJECT_SOURCE_DIR}" "-DBUILD=${PROJECT_BINARY_DIR}"
                           "-DCOMPILER=${CMAKE_CXX_COMPILER}" "-DCCACHE=${CCACHE_PROGRAM}"
                           -P ${CMAKE_CURRENT_SOURCE_DIR}/subproject.cmake)
  set_tests_properties(install_subproject PROPERTIES LABELS packaging TIMEOUT 1800)

  hive_script_test(NAME install_actors
                   COMMAND ${hive_test_python} -B -m pytest -p no:cacheprovider ${CMAKE_CURRENT_SOURCE_DIR}/actors_test.py)
  set(variables HIVE_BUILD=${PROJECT_BINARY_DIR} HIVED=${CMAKE_RUNTIME_OUTPUT_DIRECTORY}/hived
                PYTHONPATH=${PROJECT_SOURCE_DIR}/python/src:${PROJECT_SOURCE_DIR}/python/tests)
  set_tests_properties(install_actors PROPERTIES LABELS packaging TIMEOUT 1800 ENVIRONMENT "${variables}")

  hive_script_test(NAME install_wheels
                   COMMAND ${hive_test_python} -m pytest -p no:cacheprovider ${CMAKE_CURRENT_SOURCE_DIR}/wheels_test.py)
  set_tests_properties(install_wheels PROPERTIES LABELS packaging TIMEOUT 2400 ENVIRONMENT HIVE_BUILD=${PROJECT_BINARY_DIR})
endif()
