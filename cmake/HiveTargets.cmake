# hive_library(NAME SOURCES ... LINKS ... [PRECOMPILED base|rules|commands|actors]): a static library hive_NAME (alias hive::NAME) of one folder.
# hive_program(NAME SOURCES ... LINKS ... [PRECOMPILED ...]): an executable in build/bin.
# hive_test(NAME SOURCES ... LINKS ... [PRECOMPILED tests|actor_tests|property_tests]): the Catch2 program of one folder. Each
#   test case is a ctest. tests/lengths/lengths.cmake says which ones belong to the long run.
# hive_test_library(NAME SOURCES ... LINKS ... [PRECOMPILED ...]): code that tests share.
# hive_test_program(NAME SOURCES ... LINKS ...): a program that tests start, in build/tests.
# hive_script_test(NAME ... COMMAND ...): like add_test, for a test that is not a Catch2 program. Reports its CPU time.

function(hive_warnings target)
  if(NOT PROJECT_IS_TOP_LEVEL)  # the parent's warnings, and its -Werror, are meant for its own code
    target_compile_options(${target} PRIVATE -w)
    return()
  endif()
  target_compile_options(${target} PRIVATE -Wall -Wextra -Wpedantic -Wshadow -Wconversion)
  if(CMAKE_CXX_COMPILER_ID STREQUAL "Clang" AND CMAKE_CXX_COMPILER_VERSION VERSION_GREATER_EQUAL 22)
    target_compile_options(${target} PRIVATE -Wno-c2y-extensions)  # Catch2's macros use __COUNTER__
  endif()
  if(CMAKE_CXX_COMPILER_ID STREQUAL "GNU")  # its optimizer reports the unused members of unions, as in hive::result
    target_compile_options(${target} PRIVATE -Wno-maybe-uninitialized)
  endif()
  if(HIVE_WERROR)
    target_compile_options(${target} PRIVATE -Werror)
  endif()
endfunction()

function(hive_library name)
  cmake_parse_arguments(ARG "" "PRECOMPILED" "SOURCES;LINKS;PRIVATE_LINKS" ${ARGN})
  add_library(hive_${name} STATIC)
  hive_sources(hive_${name} ${ARG_SOURCES})
  add_library(hive::${name} ALIAS hive_${name})
  set_target_properties(hive_${name} PROPERTIES EXPORT_NAME ${name})
  target_include_directories(hive_${name} PUBLIC $<INSTALL_INTERFACE:include>)
  if(PROJECT_IS_TOP_LEVEL)  # a parent project sees only the public headers (HivePublicHeaders.cmake)
    target_include_directories(hive_${name} PUBLIC $<BUILD_INTERFACE:${PROJECT_SOURCE_DIR}>)
  endif()
  target_link_libraries(hive_${name} PUBLIC ${ARG_LINKS} PRIVATE ${ARG_PRIVATE_LINKS})
  target_compile_features(hive_${name} PUBLIC cxx_std_20)  # travels to consumers of the installed package
  hive_warnings(hive_${name})
  hive_precompiled(hive_${name} ${ARG_PRECOMPILED})
endfunction()

function(hive_program name)
  cmake_parse_arguments(ARG "" "PRECOMPILED" "SOURCES;LINKS" ${ARGN})
  add_executable(${name})
  hive_sources(${name} ${ARG_SOURCES})
  target_link_libraries(${name} PRIVATE ${ARG_LINKS} $<TARGET_NAME_IF_EXISTS:hive_allocator>)
  hive_quick_link(${name} standard_library options)
  hive_warnings(${name})
  hive_precompiled(${name} ${ARG_PRECOMPILED})
endfunction()

function(hive_test_sources name)
  cmake_parse_arguments(ARG "" "PRECOMPILED" "SOURCES;LINKS" ${ARGN})
  hive_sources(${name} ${ARG_SOURCES})
  target_include_directories(${name} PUBLIC ${PROJECT_SOURCE_DIR})
  target_link_libraries(${name} PUBLIC ${ARG_LINKS})
  hive_warnings(${name})
  hive_precompiled(${name} ${ARG_PRECOMPILED})
endfunction()

function(hive_test_library name)
  add_library(${name} STATIC)
  hive_test_sources(${name} ${ARGN})
endfunction()

function(hive_test_program name)
  add_executable(${name})
  set_target_properties(${name} PROPERTIES RUNTIME_OUTPUT_DIRECTORY ${CMAKE_BINARY_DIR}/tests)
  hive_quick_link(${name} standard_library)
  hive_test_sources(${name} ${ARGN})
endfunction()

function(hive_test name)
  cmake_parse_arguments(ARG "" "TIMEOUT;PRECOMPILED" "SOURCES;LINKS;LABELS" ${ARGN})
  if(NOT ARG_TIMEOUT)
    set(ARG_TIMEOUT 300)
  endif()
  if(NOT ARG_LABELS)
    set(ARG_LABELS unit)  # an empty value would take the next property's name for a label
  endif()
  if(NOT ARG_PRECOMPILED)
    set(ARG_PRECOMPILED tests)
  endif()
  hive_test_program(${name} PRECOMPILED ${ARG_PRECOMPILED} SOURCES ${ARG_SOURCES} LINKS hive_test_main ${ARG_LINKS})
  if(ARG_PRECOMPILED STREQUAL "property_tests")  # they allocate a lot
    target_link_libraries(${name} PRIVATE $<TARGET_NAME_IF_EXISTS:hive_allocator>)
  endif()
  # Catch2 2 succeeds when a name matches no test, as happens to a name that CMake has split at a semicolon.
  if(Catch2_VERSION_MAJOR EQUAL 2)
    set(options EXTRA_ARGS --warn NoTests)
  endif()
  catch_discover_tests(${name} TEST_SPEC "~[.]" TEST_PREFIX "${name}: " ${options}
                       PROPERTIES SKIP_RETURN_CODE 4 TIMEOUT ${ARG_TIMEOUT} LABELS "${ARG_LABELS}")
endfunction()

# The Python with the tests' packages, for a COMMAND. It runs in the project's top folder.
set(hive_test_python ${PROJECT_SOURCE_DIR}/scripts/dev/suites/test-python --run)

function(hive_script_test)
  cmake_parse_arguments(PARSE_ARGV 0 ARG "" "NAME" "COMMAND")
  add_test(NAME ${ARG_NAME} COMMAND ${PROJECT_SOURCE_DIR}/scripts/dev/suites/count-cpu ${ARG_NAME} ${ARG_COMMAND})
endfunction()
