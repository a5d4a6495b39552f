hive_script_test(NAME site COMMAND ${PROJECT_SOURCE_DIR}/scripts/dev/suites/test-site)
set_tests_properties(site PROPERTIES ENVIRONMENT HIVE_SITE=${PROJECT_BINARY_DIR}/site LABELS packaging TIMEOUT 900)
