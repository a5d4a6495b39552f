cmake_minimum_required(VERSION 3.25)
project(consumer LANGUAGES CXX)
find_package(hive 0.1 REQUIRED)
add_executable(consumer main.cpp)
target_link_libraries(consumer PRIVATE hive::client CAF::core CAF::io)

add_library(plugin MODULE plugin.cpp)
target_link_libraries(plugin PRIVATE hive::shared)
add_executable(host host.cpp)
