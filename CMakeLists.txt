cmake_minimum_required(VERSION 4.4)
project(hive VERSION 2.0.0 LANGUAGES C CXX)  # change it with scripts/dev/releases/set-version

list(PREPEND CMAKE_MODULE_PATH ${CMAKE_CURRENT_SOURCE_DIR}/cmake)
include(HiveSettings)
include(HivePublicHeaders)
include(HiveBatches)
include(HiveTargets)
include(HiveDependencies)
include(HivePrecompiled)

# Under add_subdirectory or FetchContent, only the SDK is built, and nothing is installed or tested.
if(NOT PROJECT_IS_TOP_LEVEL)
  foreach(folder IN ITEMS proto base wire/schema config wire/gate wire/messages client)
    add_subdirectory(${folder})
  endforeach()
  return()
endif()

include(HiveQuickLink)
enable_testing()

# In the order of the layering: each folder sees only those before it (docs/internals/architecture.md).
foreach(folder IN ITEMS proto base core/expr core/cron wire/http wire/schema core persistence replication migration metrics config wire/gate
                        wire/messages plan_files actors client dashboard http_api apps examples tests)
  if(EXISTS ${CMAKE_CURRENT_SOURCE_DIR}/${folder}/CMakeLists.txt)
    add_subdirectory(${folder})
  endif()
endforeach()

include(HiveInstall)
