# This folder comes last, so that ctest reads the table after it has found all tests.
set_property(DIRECTORY PROPERTY TEST_INCLUDE_FILES ${CMAKE_CURRENT_SOURCE_DIR}/lengths.cmake)
