cmake_minimum_required(VERSION 3.25)
project(hive VERSION 1.4.0 LANGUAGES C CXX)  # change it with scripts/dev/releases/set-version

list(APPEND CMAKE_MODULE_PATH ${CMAKE_CURRENT_SOURCE_DIR}/cmake)
include(HiveSettings)
include(HivePublicHeaders)
include(HiveBatches)
include(HiveTargets)
include(HiveDependencies)
include(HivePrecompiled)
include(HiveQuickLink)

enable_testing()

# In the order of the layering: each folder sees only those before it (docs/internals/architecture.md).
foreach(folder IN ITEMS proto base core/expr core/cron wire/http wire/schema core persistence replication metrics config wire/gate wire/messages
                        plan_files actors client dashboard http_api apps examples tests)
  if(EXISTS ${CMAKE_CURRENT_SOURCE_DIR}/${folder}/CMakeLists.txt)
    add_subdirectory(${folder})
  endif()
endforeach()

include(HiveInstall)
