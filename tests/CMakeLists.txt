# One folder here for each folder of the house; a test stands where its source does.
if(NOT TARGET hive_catch)
  return()
endif()

if(Catch2_VERSION_MAJOR GREATER 2)
  add_library(hive_test_main INTERFACE)
  target_link_libraries(hive_test_main INTERFACE hive_catch Catch2::Catch2WithMain)
else()
  add_library(hive_test_main STATIC test_main.cpp)
  target_link_libraries(hive_test_main PUBLIC hive_catch)
  target_compile_options(hive_test_main PRIVATE -O0)
endif()

foreach(folder IN ITEMS power_cut base core/expr core/cron wire/http wire/schema core persistence replication metrics config wire/gate
                        wire/messages actors client plan_files http_api apps layering install integration)
  if(EXISTS ${CMAKE_CURRENT_SOURCE_DIR}/${folder}/CMakeLists.txt)
    add_subdirectory(${folder})
  endif()
endforeach()
