cmake_minimum_required(VERSION 3.25)
project(consumer LANGUAGES CXX)
find_package(hive 0.1 REQUIRED)
add_executable(consumer main.cpp)
target_link_libraries(consumer PRIVATE hive::client hive::worker CAF::core CAF::io)

add_library(plugin MODULE plugin.cpp)
target_link_libraries(plugin PRIVATE hive::shared)
add_executable(host host.cpp)

# The program of each release, which asks for the package by that release's number.
# The source tree must stay off the include path, or its headers would hide the installed ones.
file(COPY ../../releases DESTINATION include/tests FILES_MATCHING PATTERN *.hpp PATTERN *.inc)
file(GLOB programs ../../releases/*/program.cpp)
foreach(program IN LISTS programs)
  cmake_path(GET program PARENT_PATH folder)
  cmake_path(GET folder FILENAME release)
  find_package(hive ${release} REQUIRED)
  add_executable(release-${release} ${program})
  target_include_directories(release-${release} PRIVATE ${CMAKE_CURRENT_BINARY_DIR}/include)
  target_link_libraries(release-${release} PRIVATE hive::client)
endforeach()
