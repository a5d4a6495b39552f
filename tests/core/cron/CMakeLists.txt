hive_test(cron_tests SOURCES calendar_test.cpp cron_spellings_test.cpp firings_test.cpp zone_files_test.cpp LINKS hive::cron)
target_compile_definitions(cron_tests PRIVATE HIVE_CRON_CASES="${CMAKE_CURRENT_SOURCE_DIR}")
