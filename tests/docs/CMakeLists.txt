add_test(NAME "docs: links and search terms"
         COMMAND ${PROJECT_SOURCE_DIR}/scripts/dev/suites/test-docs -k test_pages)
add_test(NAME "docs: every example runs against a real node"
         COMMAND ${PROJECT_SOURCE_DIR}/scripts/dev/suites/test-docs -k test_examples)
# The lock keeps the two from installing missing packages at the same time.
set_tests_properties("docs: links and search terms" "docs: every example runs against a real node" PROPERTIES
                     ENVIRONMENT HIVE_BIN=${PROJECT_BINARY_DIR}/bin RESOURCE_LOCK docs)
set_tests_properties("docs: every example runs against a real node" PROPERTIES
                     LABELS slow COST 1500 TIMEOUT 2400 SKIP_RETURN_CODE 77)

add_test(NAME "docs: the site builds, and works in a browser" COMMAND ${PROJECT_SOURCE_DIR}/scripts/dev/suites/test-site)
set_tests_properties("docs: the site builds, and works in a browser" PROPERTIES
                     ENVIRONMENT HIVE_SITE=${PROJECT_BINARY_DIR}/site LABELS slow COST 60 TIMEOUT 900)
