# The commit goes into a header at build time, so that a report names what really runs.
set(commit_folder ${CMAKE_CURRENT_BINARY_DIR}/generated)
add_custom_target(hive_commit
  COMMAND ${CMAKE_COMMAND} -DFOLDER=${PROJECT_SOURCE_DIR} -DHEADER=${commit_folder}/apps/hive-bench/hive_commit.hpp -P
          ${CMAKE_CURRENT_SOURCE_DIR}/write_commit.cmake
  BYPRODUCTS ${commit_folder}/apps/hive-bench/hive_commit.hpp)

file(STRINGS ${LMDB_INCLUDE_DIR}/lmdb.h lmdb_version_lines REGEX "#define MDB_VERSION_(MAJOR|MINOR|PATCH)")
string(REGEX REPLACE "[^0-9;]+" "" lmdb_version "${lmdb_version_lines}")
string(REPLACE ";" "." lmdb_version "${lmdb_version}")

# hive::bench_parts: what needs no node, for the tests.
hive_library(bench_parts PRECOMPILED commands SOURCES latency_histogram.cpp options.cpp report.cpp scenarios/plan_documents.cpp
             steady_report.cpp task_runs.cpp time_plot.cpp
             LINKS hive::proto fmt::fmt CLI11::CLI11 nlohmann_json::nlohmann_json)
add_dependencies(hive_bench_parts hive_commit)
target_include_directories(hive_bench_parts PRIVATE ${commit_folder})
target_compile_definitions(hive_bench_parts PRIVATE
  HIVE_VERSION="${PROJECT_VERSION}" HIVE_CAF_VERSION="${CAF_VERSION}" HIVE_LMDB_VERSION="${lmdb_version}"
  HIVE_PROTOBUF_VERSION="${Protobuf_VERSION}"
  HIVE_COMPILER="${CMAKE_CXX_COMPILER_ID} ${CMAKE_CXX_COMPILER_VERSION} ${CMAKE_BUILD_TYPE}")

# hive::free_ports: by itself, as the tests start clusters too.
hive_library(free_ports SOURCES nodes/free_ports.cpp)

file(GLOB bench_sources CONFIGURE_DEPENDS load/*.cpp nodes/*.cpp scenarios/*_scenarios.cpp)
list(FILTER bench_sources EXCLUDE REGEX free_ports)
# The typed SDK has names such as `plan` and `task`, which the other scenarios use for variables.
set_source_files_properties(scenarios/sdk_scenarios.cpp PROPERTIES SKIP_UNITY_BUILD_INCLUSION ON)
hive_program(hive-bench SOURCES main.cpp scenarios.cpp ${bench_sources}
  LINKS hive::bench_parts hive::command_line hive::free_ports hive::client)
target_compile_definitions(hive-bench PRIVATE HIVE_VERSION="${PROJECT_VERSION}")
