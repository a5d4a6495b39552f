# Headers that are read once for many sources. A third of the time of a build goes into reading CAF, protobuf and the
# standard library again and again.
#
#   hive_precompiled(TARGET [base|rules|commands|actors])   the headers for a library or program
#   hive_precompiled(TARGET tests|actor_tests|property_tests)   the same with Catch2
#
# A compiler accepts such a file only where the flags of code generation are the same, so executables are compiled with
# -fPIC too. Only headers of others belong in here: one of ours would compile everything anew with each change.
# A source still includes what it uses: clang-tidy reads it without these.
option(HIVE_PRECOMPILE "Precompile the headers of CAF, protobuf, Catch2 and the standard library" ON)

set(hive_rules_headers
  <algorithm> <array> <atomic> <charconv> <chrono> <condition_variable> <cstdint> <cstring> <deque> <filesystem> <fstream>
  <functional> <future> <iostream> <limits> <map> <memory> <mutex> <optional> <random> <set> <span> <sstream> <stdexcept>
  <string> <string_view> <thread> <unordered_map> <utility> <variant> <vector>
  <google/protobuf/arena.h> <google/protobuf/extension_set.h> <google/protobuf/generated_enum_reflection.h>
  <google/protobuf/generated_message_reflection.h> <google/protobuf/generated_message_util.h>
  <google/protobuf/io/coded_stream.h> <google/protobuf/map_entry.h> <google/protobuf/map_field_inl.h>
  <google/protobuf/message.h> <google/protobuf/repeated_field.h> <google/protobuf/unknown_field_set.h>
  <hive/v1/api.pb.h> <hive/v1/command.pb.h> <hive/v1/replication.pb.h> <hive/v1/operation.pb.h>)
set(hive_base_headers ${hive_rules_headers} <nlohmann/json.hpp>)
set(hive_actor_headers
  <caf/actor.hpp> <caf/actor_cast.hpp> <caf/actor_system.hpp> <caf/actor_system_config.hpp> <caf/event_based_actor.hpp>
  <caf/io/middleman.hpp> <caf/make_message.hpp> <caf/message.hpp> <caf/response_promise.hpp> <caf/result.hpp>
  <caf/scoped_actor.hpp> <caf/send.hpp> <caf/stateful_actor.hpp> <caf/typed_actor.hpp> <caf/typed_event_based_actor.hpp>
  <caf/typed_response_promise.hpp> <spdlog/spdlog.h>)
set(hive_command_headers <CLI/CLI.hpp>)  # not for all: whoever reads it makes its validators
set(hive_test_headers <catch2/catch.hpp>)

# Their definitions must be the same for the header and for whoever uses it.
set(hive_actors_links spdlog::spdlog)
set(hive_tests_links hive_catch)
set(hive_property_tests_links hive_catch)
set(hive_actor_tests_links hive_catch spdlog::spdlog)

# To optimise a test takes as long as to read it, and saves nothing: what it tests is optimised. Property tests have
# models of their own that run millions of times.
set(hive_tests_options -O0)
set(hive_actor_tests_options -O0)
if(HIVE_QUICK AND HIVE_OPTIMIZE_RULES)
  set(hive_rules_options -O1)
  set(hive_property_tests_options -O1)
elseif(HIVE_QUICK)
  # With equal flags, one header serves both.
  set(hive_rules_alias base)
  set(hive_property_tests_alias tests)
endif()

# Gives it to sources of other targets, which must be built with the same flags.
function(hive_precompile_once name)
  set(target hive_precompiled_${name})
  file(CONFIGURE OUTPUT ${CMAKE_CURRENT_BINARY_DIR}/${target}.cpp CONTENT "")
  add_library(${target} OBJECT EXCLUDE_FROM_ALL ${CMAKE_CURRENT_BINARY_DIR}/${target}.cpp)
  target_precompile_headers(${target} PRIVATE ${ARGN})
  target_link_libraries(${target} PRIVATE hive_proto_headers CAF::io CLI11::CLI11 nlohmann_json::nlohmann_json ${hive_${name}_links})
  target_compile_options(${target} PRIVATE ${hive_precompile_options} ${hive_${name}_options})
  hive_warnings(${target})
  if(CMAKE_CXX_COMPILER_ID MATCHES "Clang")
    # Clang's precompiled header holds absolute paths, so each build folder makes its own (the seed only tells them apart).
    # For its users, ccache hashes this constant file in its place; their dependency files list every header in it.
    string(MD5 folder_hash ${PROJECT_BINARY_DIR})
    target_compile_options(${target} PRIVATE -frandom-seed=${folder_hash})
    file(CONFIGURE OUTPUT ${CMAKE_CURRENT_BINARY_DIR}/CMakeFiles/${target}.dir/cmake_pch.hxx.pch.sum CONTENT "${name}\n")
  endif()
endfunction()

# So that ccache can reuse what was built in another folder.
if(CMAKE_CXX_COMPILER_ID STREQUAL "GNU")
  set(hive_precompile_options -fpch-preprocess)
else()
  set(hive_precompile_options "SHELL:-Xclang -fno-pch-timestamp")
  # CMake adds a redundant -include whose absolute path ccache does not make relative.
  set(CMAKE_CXX_COMPILE_OPTIONS_USE_PCH -Xclang -include-pch -Xclang <PCH_FILE>)
endif()

if(HIVE_PRECOMPILE AND PROJECT_IS_TOP_LEVEL AND CMAKE_CXX_COMPILER_ID MATCHES "GNU|Clang")
  hive_precompile_once(base ${hive_base_headers})
  hive_precompile_once(rules ${hive_rules_headers})
  hive_precompile_once(commands ${hive_base_headers} ${hive_command_headers})
  hive_precompile_once(actors ${hive_base_headers} ${hive_actor_headers})
endif()
if(TARGET hive_precompiled_base AND TARGET hive_catch)
  hive_precompile_once(tests ${hive_base_headers} ${hive_test_headers})
  hive_precompile_once(property_tests ${hive_base_headers} ${hive_test_headers})
  hive_precompile_once(actor_tests ${hive_base_headers} ${hive_actor_headers} ${hive_test_headers})
endif()

function(hive_precompiled target)
  set(name base)
  if(ARGN)
    set(name ${ARGN})
  endif()
  if(hive_${name}_alias)
    set(name ${hive_${name}_alias})
  endif()
  if(TARGET hive_precompiled_${name})
    target_precompile_headers(${target} REUSE_FROM hive_precompiled_${name})
    # CMake would give an executable -fPIE.
    set_target_properties(${target} PROPERTIES POSITION_INDEPENDENT_CODE OFF)
    target_compile_options(${target} PRIVATE -fPIC)
    target_link_libraries(${target} PRIVATE ${hive_${name}_links})
    target_compile_options(${target} PRIVATE ${hive_precompile_options} ${hive_${name}_options})
  endif()
endfunction()
