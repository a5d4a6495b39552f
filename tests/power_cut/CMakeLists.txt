# Preloaded by tests that cut the power, or end a process at a write of its choice.
add_library(hive_test_power_cut SHARED power_cut_points.cpp)
target_link_libraries(hive_test_power_cut PRIVATE ${CMAKE_DL_LIBS})
target_compile_options(hive_test_power_cut PRIVATE -fno-sanitize=all)
set_target_properties(hive_test_power_cut PROPERTIES LIBRARY_OUTPUT_DIRECTORY ${CMAKE_BINARY_DIR}/tests)
hive_warnings(hive_test_power_cut)

hive_test_library(hive_test_power SOURCES power_cut.cpp)
target_compile_definitions(hive_test_power PRIVATE HIVE_TEST_POWER_CUT="$<TARGET_FILE:hive_test_power_cut>")
add_dependencies(hive_test_power hive_test_power_cut)
