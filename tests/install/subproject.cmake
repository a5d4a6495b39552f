# cmake -DSOURCE=... -DBUILD=... -DCOMPILER=... -DCCACHE=... -P subproject.cmake
include(${CMAKE_CURRENT_LIST_DIR}/run.cmake)
set(work ${BUILD}/subproject_test)
file(REMOVE_RECURSE ${work})

set(options -G Ninja -DHIVE_SOURCE=${SOURCE} -DCMAKE_CXX_COMPILER=${COMPILER})
if(CCACHE)
  list(APPEND options -DCMAKE_CXX_COMPILER_LAUNCHER=${CCACHE})
endif()
# The SDK needs none of these.
foreach(package IN ITEMS LMDB Raft CURL prometheus-cpp xxHash Boost CLI11 nlohmann_json cjose libcsv pugixml libyaml absl Catch2)
  list(APPEND options -DCMAKE_DISABLE_FIND_PACKAGE_${package}=ON)
endforeach()

foreach(how IN ITEMS add_subdirectory FetchContent)
  run(${CMAKE_COMMAND} -S ${CMAKE_CURRENT_LIST_DIR}/parent -B ${work}/${how} -DHOW=${how} ${options})
  run(${CMAKE_COMMAND} --install ${work}/${how} --prefix ${work}/prefix)
  file(GLOB_RECURSE additions ${work}/prefix/* ${work}/${how}/CTestTestfile.cmake)
  if(additions)
    message(FATAL_ERROR "With ${how}, hive adds tests or install rules to its parent: ${additions}")
  endif()
endforeach()

# Both ways give the same targets, so one build is enough.
run(${CMAKE_COMMAND} --build ${work}/FetchContent)
run(${work}/FetchContent/parent)
file(REMOVE_RECURSE ${work})
