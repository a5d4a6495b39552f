hive_test_program(hive_test_committer SOURCES committer.cpp LINKS hive::persistence)

# Preloaded by tests that need a kernel with larger pages.
add_library(hive_test_page_size SHARED page_size_shim.cpp)
target_link_libraries(hive_test_page_size PRIVATE ${CMAKE_DL_LIBS})
target_compile_options(hive_test_page_size PRIVATE -fno-sanitize=all)
set_target_properties(hive_test_page_size PROPERTIES LIBRARY_OUTPUT_DIRECTORY ${CMAKE_BINARY_DIR}/tests)
hive_warnings(hive_test_page_size)

file(GLOB test_files CONFIGURE_DEPENDS *_test.cpp)
hive_test(persistence_tests PRECOMPILED property_tests SOURCES ${test_files} LINKS hive::persistence hive_test_power LMDB::LMDB)
target_compile_definitions(persistence_tests PRIVATE HIVE_TEST_COMMITTER="$<TARGET_FILE:hive_test_committer>"
                                                     HIVE_TEST_PAGE_SIZE="$<TARGET_FILE:hive_test_page_size>")
add_dependencies(persistence_tests hive_test_committer hive_test_page_size)
