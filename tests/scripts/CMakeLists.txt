find_package(Python3 REQUIRED COMPONENTS Interpreter)
hive_script_test(NAME "scripts: new files are told from older ones"
                 COMMAND ${Python3_EXECUTABLE} ${CMAKE_CURRENT_SOURCE_DIR}/project_files_test.py)
hive_script_test(NAME "scripts: the summary counts passed, failed and skipped tests"
                 COMMAND ${Python3_EXECUTABLE} ${CMAKE_CURRENT_SOURCE_DIR}/summarize_tests_test.py ${CMAKE_CTEST_COMMAND}
                         $<TARGET_FILE:hive_test_outcomes>)
hive_script_test(NAME "scripts: any Chromium is accepted"
                 COMMAND ${Python3_EXECUTABLE} -B ${CMAKE_CURRENT_SOURCE_DIR}/find_chromium_test.py)
hive_script_test(NAME "scripts: nothing installs a package of hive by its name"
                 COMMAND ${Python3_EXECUTABLE} -B ${CMAKE_CURRENT_SOURCE_DIR}/package_names_test.py)
hive_test_program(hive_test_outcomes PRECOMPILED tests SOURCES outcomes.cpp LINKS hive_test_main)
hive_script_test(NAME "scripts: all suites and missing libraries are named"
                 COMMAND ${Python3_EXECUTABLE} ${CMAKE_CURRENT_SOURCE_DIR}/entry_points_test.py)
hive_script_test(NAME "scripts: benchmark results become tables and a chart"
                 COMMAND ${Python3_EXECUTABLE} -B ${CMAKE_CURRENT_SOURCE_DIR}/bench_report_test.py)
hive_script_test(NAME "scripts: jobs share a pool" COMMAND ${Python3_EXECUTABLE} ${CMAKE_CURRENT_SOURCE_DIR}/jobs_test.py Pool)
hive_script_test(NAME "scripts: processes are disturbed"
                 COMMAND ${Python3_EXECUTABLE} ${CMAKE_CURRENT_SOURCE_DIR}/jobs_test.py Disturbance)
# It needs ptrace, which some systems forbid.
set_tests_properties("scripts: processes are disturbed" PROPERTIES LABELS long)
