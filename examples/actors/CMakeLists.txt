cmake_minimum_required(VERSION 4.4)
project(hive_actors LANGUAGES CXX)

find_package(hive REQUIRED)

foreach(name IN ITEMS producer worker auditor)
  add_executable(${name} ${name}.cpp)
  target_link_libraries(${name} PRIVATE hive::client CAF::core)
endforeach()
