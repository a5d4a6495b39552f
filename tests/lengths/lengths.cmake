# The C++ tests of scripts/test --long. All others run only in the short run. ctest reads this file at each start.
#
#   long_only(PROGRAM PATTERN)                 the short run leaves these tests out
#   shortened(PROGRAM PATTERN NAME=VALUE)      the short run sets this variable, and the long run has the full size
#
# PATTERN is a regular expression for the names of test cases.

function(set_matching program pattern)
  if(NOT DEFINED ${program}_TESTS)  # it is not built
    return()
  endif()
  set(names ${${program}_TESTS})
  list(FILTER names INCLUDE REGEX "${pattern}")
  if(NOT names)
    message(FATAL_ERROR "No test of ${program} matches '${pattern}'.")
  endif()
  # The cost makes them start first, so that no core idles at the end.
  set_tests_properties(${names} PROPERTIES COST 100 ${ARGN})
endfunction()

function(long_only program pattern)
  set_matching(${program} "${pattern}" LABELS long)
endfunction()

function(shortened program pattern setting)
  string(REGEX REPLACE "=.*" "" variable ${setting})
  if("$ENV{HIVE_TEST_LENGTH}" STREQUAL short AND NOT DEFINED ENV{${variable}})
    set(environment ENVIRONMENT ${setting})
  endif()
  set_matching(${program} "${pattern}" LABELS shortened ${environment})
endfunction()

long_only(cluster_integration "chaos: ")
