# libraft (cowsql) ships only a pkg-config file. Defines Raft::raft.
#
# Only the versions listed here are accepted. The driver works around bugs of exactly these, and the 0.15 of Debian 12 can
# elect two leaders in one term. To add a version, list it and run replication_tests with HIVE_SIMULATION_SEEDS=1000000.
# scripts/bootstrap reads this line.
set(hive_raft_versions 0.22.1)
find_path(RAFT_INCLUDE_DIR raft.h)
# The static library, where there is one: then the programs run on a Debian 12 that has no libraft, or the old one.
find_library(RAFT_ARCHIVE NAMES libraft.a raft)
if(RAFT_INCLUDE_DIR)
  file(STRINGS ${RAFT_INCLUDE_DIR}/raft.h raft_version_lines REGEX "#define RAFT_VERSION_(MAJOR|MINOR|RELEASE) +[0-9]+")
  foreach(part IN ITEMS MAJOR MINOR RELEASE)
    string(REGEX MATCH "RAFT_VERSION_${part} +([0-9]+)" ignored "${raft_version_lines}")
    set(raft_${part} "${CMAKE_MATCH_1}")
  endforeach()
  # The 0.15 of Debian has no version in its header at all.
  if(NOT "${raft_MAJOR}" STREQUAL "")
    set(RAFT_VERSION ${raft_MAJOR}.${raft_MINOR}.${raft_RELEASE})
  else()
    set(RAFT_VERSION "before 0.18")
  endif()
  if(NOT RAFT_VERSION IN_LIST hive_raft_versions)
    message(SEND_ERROR "hive needs libraft ${hive_raft_versions} (package libraft-dev; scripts/bootstrap gets it); "
                       "found ${RAFT_VERSION} in ${RAFT_INCLUDE_DIR}")
  endif()
endif()
include(FindPackageHandleStandardArgs)
find_package_handle_standard_args(Raft REQUIRED_VARS RAFT_ARCHIVE RAFT_INCLUDE_DIR VERSION_VAR RAFT_VERSION)
if(Raft_FOUND AND NOT TARGET Raft::raft)
  add_library(Raft::raft UNKNOWN IMPORTED)
  set_target_properties(Raft::raft PROPERTIES IMPORTED_LOCATION ${RAFT_ARCHIVE}
                        INTERFACE_SYSTEM_INCLUDE_DIRECTORIES ${RAFT_INCLUDE_DIR})
endif()
mark_as_advanced(RAFT_INCLUDE_DIR RAFT_ARCHIVE)
