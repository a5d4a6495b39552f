# One folder here for each folder of the house; a test stands where its source does.
if(NOT TARGET hive_catch)
  return()
endif()

add_library(hive_test_main STATIC test_main.cpp)
target_link_libraries(hive_test_main PUBLIC hive_catch)
target_include_directories(hive_test_main PRIVATE ${PROJECT_SOURCE_DIR})
target_compile_options(hive_test_main PRIVATE -O0)

# Tests start in this order. The last ones should be short, or one core idles while they end.
foreach(folder IN ITEMS power_cut base core/expr core/cron wire/http wire/schema core persistence replication migration metrics config
                        wire/gate wire/messages actors client typed plan_files mixed_plans http_api apps layering site scripts install
                        releases releases/recorded conformance integration smoke lengths)
  if(EXISTS ${CMAKE_CURRENT_SOURCE_DIR}/${folder}/CMakeLists.txt)
    add_subdirectory(${folder})
  endif()
endforeach()
