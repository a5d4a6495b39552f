# The typed C++ SDK, against real nodes. Building the tests does not build hived, so that they can run with any HIVED.
file(GLOB typed_test_sources CONFIGURE_DEPENDS *_test.cpp)
# Each file is compiled alone, so that it can declare its own tasks under the obvious names.
set_source_files_properties(${typed_test_sources} PROPERTIES SKIP_UNITY_BUILD_INCLUSION ON)
# The manual's test includes the SDK as a user does.
set_source_files_properties(manual_test.cpp PROPERTIES INCLUDE_DIRECTORIES ${hive_public_include_folder})
hive_test(typed_tests PRECOMPILED actor_tests
          SOURCES built_node.cpp sanitizer_options.cpp ../client/tcp_relay.cpp ${typed_test_sources}
          LINKS hive::client TIMEOUT 120)
target_compile_definitions(typed_tests PRIVATE HIVE_BUILT_HIVED="${CMAKE_RUNTIME_OUTPUT_DIRECTORY}/hived")

# python/tests/conformance/test_cpp_values.py runs this program.
hive_test_program(hive_values_peer SOURCES values_peer.cpp LINKS hive::client)
hive_script_test(NAME "typed values and plans: each mistake gets one compiler error"
                 COMMAND ${CMAKE_CURRENT_SOURCE_DIR}/check-mistakes ${CMAKE_CXX_COMPILER})
# The quick build uses Clang, but most programs compile these templates with GCC.
if(NOT CMAKE_CXX_COMPILER_ID STREQUAL "GNU")
  hive_script_test(NAME "typed values and plans: each mistake gets one error from GCC too"
                   COMMAND ${CMAKE_CURRENT_SOURCE_DIR}/check-mistakes g++)
endif()
