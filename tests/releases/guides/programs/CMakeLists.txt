# Builds the C++ programs that a release's guides show against an installed SDK. TREE has the release's files.
cmake_minimum_required(VERSION 4.4)
project(previous_guides LANGUAGES CXX)

set(CMAKE_RUNTIME_OUTPUT_DIRECTORY ${TREE}/bin)  # on the PATH of the pages
add_subdirectory(${TREE}/examples examples)
add_subdirectory(${TREE}/examples/actors actors)

# The guides to testing show parts of this file, and do not run it.
find_package(hive REQUIRED)
add_library(manual_test OBJECT ${TREE}/tests/typed/manual_test.cpp)
target_include_directories(manual_test PRIVATE ${TREE})
target_link_libraries(manual_test PRIVATE hive::client)
