# hive_find(DEBIAN_PACKAGES NAME [VERSION]): finds a library, or notes it for one error that names all missing ones.
set(hive_missing)
macro(hive_find debian_packages name)
  find_package(${name} ${ARGN} QUIET)
  if(NOT ${name}_FOUND)
    string(JOIN " " hive_wanted ${name} ${ARGN})
    string(APPEND hive_missing "  ${hive_wanted} (${debian_packages})\n")
  endif()
endmacro()

function(hive_report_missing)
  if(hive_missing)
    message(FATAL_ERROR "These libraries are missing. Their Debian packages are in parentheses.\n${hive_missing}"
                        "On Debian, run scripts/bootstrap in a checkout. Elsewhere, install them with your package "
                        "manager. A built wheel or package needs none of this.")
  endif()
endfunction()

include(HiveCheckCxxLibrary)
if(hive_cxx_library_problem)
  message(FATAL_ERROR ${hive_cxx_library_problem})
endif()

# The SDK needs these. hiveConfig.cmake.in, hive.pc.in and libhive-dev in deploy/debian/control name its libraries too.
find_package(Threads REQUIRED)
hive_find(libssl-dev OpenSSL 3.0)
hive_find(libprotobuf-dev Protobuf)
if(NOT TARGET protobuf::protoc)
  string(APPEND hive_missing "  protoc (protobuf-compiler)\n")
endif()
find_program(PYTHON3_PROGRAM python3)
if(NOT PYTHON3_PROGRAM)
  string(APPEND hive_missing "  python3 (version 3.15, which Debian lacks)\n")
endif()
block(PROPAGATE hive_missing CAF_VERSION)
  set(CMAKE_FIND_PACKAGE_TARGETS_GLOBAL ON)  # a parent project links its actors with CAF::core
  hive_find("libcaf-dev 0.17" CAF)
endblock()
hive_find(libspdlog-dev spdlog)
hive_find(libfmt-dev fmt)
hive_find(libtomlplusplus-dev tomlplusplus)
if(NOT PROJECT_IS_TOP_LEVEL)
  hive_report_missing()
  return()
endif()

hive_find("liblmdb-dev, liblmdb++-dev" LMDB)
hive_find(libraft-dev Raft)
hive_find(libcurl4-openssl-dev CURL 7.87)
hive_find(prometheus-cpp-dev prometheus-cpp)
hive_find(zlib1g-dev ZLIB)
hive_find(libxxhash-dev xxHash)
# Headers alone: Beast, for HTTP.
hive_find(libboost-dev Boost 1.74)
hive_find(libcli11-dev CLI11)
hive_find(nlohmann-json3-dev nlohmann_json)
hive_find(libcjose-dev cjose)
hive_find(libcsv-dev libcsv)
hive_find(libpugixml-dev pugixml)
hive_find(libyaml-dev libyaml)
# Time zones, with the zone data of the system.
hive_find(libabsl-dev absl)

# Only the tests need Catch2. Debian 12 has version 2, Debian 13 version 3.
find_package(Catch2 QUIET)
if(Catch2_FOUND)
  include(Catch)
  add_library(hive_catch INTERFACE)
  target_link_libraries(hive_catch INTERFACE Catch2::Catch2)
  if(Catch2_VERSION_MAJOR GREATER 2)
    target_include_directories(hive_catch INTERFACE ${PROJECT_SOURCE_DIR}/tests/catch2_v3)
  endif()
else()
  message(STATUS "Catch2 is missing, so the tests are not built; scripts/bootstrap --tests installs it")
endif()

# The sanitizers bring an allocator of their own.
if(HIVE_JEMALLOC AND NOT HIVE_SANITIZE AND NOT HIVE_SANITIZE_THREADS)
  find_library(JEMALLOC_LIBRARY jemalloc)
  if(NOT JEMALLOC_LIBRARY)
    string(APPEND hive_missing "  jemalloc (libjemalloc-dev), or configure with -DHIVE_JEMALLOC=OFF\n")
  endif()
  add_library(hive_allocator INTERFACE)
  # Nothing refers to it by name, so the linker must be told to keep it.
  target_link_options(hive_allocator INTERFACE
                      "LINKER:--push-state,--no-as-needed,${JEMALLOC_LIBRARY},--pop-state")
endif()

hive_report_missing()
