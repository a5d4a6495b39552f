find_package(Python3 REQUIRED COMPONENTS Interpreter)
add_test(NAME "scripts: new files are told from older ones"
         COMMAND Python3::Interpreter ${CMAKE_CURRENT_SOURCE_DIR}/project_files_test.py)
add_test(NAME "scripts: the summary counts passed, failed and skipped tests"
         COMMAND Python3::Interpreter ${CMAKE_CURRENT_SOURCE_DIR}/summarize_tests_test.py ${CMAKE_CTEST_COMMAND}
                 $<TARGET_FILE:hive_test_outcomes>)
hive_test_program(hive_test_outcomes PRECOMPILED tests SOURCES outcomes.cpp LINKS hive_test_main)
