# hive::proto: the generated hive.v1 types.
set(names status access call common resource run task journal messages files worker plan token event command api event_api node_api plan_api
          cluster replication array family limit schedule definition bulk webhook operation services)
set(services node task_manager worker_registry dispatcher plan_supervisor event_bus cluster_manager file_service)
list(TRANSFORM services PREPEND services/ OUTPUT_VARIABLE service_names)
set(generated_folder ${CMAKE_CURRENT_BINARY_DIR}/generated)
set(outputs)
file(MAKE_DIRECTORY ${generated_folder})
# One command for each: what is generated does not depend on the files that it imports.
foreach(name IN LISTS names service_names)
  set(source ${CMAKE_CURRENT_SOURCE_DIR}/hive/v1/${name}.proto)
  set(generated ${generated_folder}/hive/v1/${name}.pb.cc ${generated_folder}/hive/v1/${name}.pb.h)
  add_custom_command(OUTPUT ${generated}
                     COMMAND protobuf::protoc --cpp_out=${generated_folder} -I ${CMAKE_CURRENT_SOURCE_DIR} ${source}
                     DEPENDS ${source} VERBATIM COMMENT "protoc hive.v1 ${name}")
  list(APPEND outputs ${generated})
endforeach()
include(interfaces.cmake)

# The code that follows from the fields' options and the events' descriptions. base/ compiles it.
file(GLOB_RECURSE schema_sources CONFIGURE_DEPENDS hive/*.proto generator/*.py)
set(schema_code ${generated_folder}/hive/v1/schema_fields.cpp ${generated_folder}/hive/v1/schema_constants.hpp)
add_custom_command(OUTPUT ${schema_code}
                   COMMAND ${PYTHON3_PROGRAM} -B ${CMAKE_CURRENT_SOURCE_DIR}/generator/generate_cpp.py
                           $<TARGET_FILE:protobuf::protoc> ${generated_folder}/hive/v1
                   DEPENDS ${schema_sources} VERBATIM COMMENT "Generating the code of the fields' options")

# The precompiled headers hold generated headers, and the generated sources use the precompiled headers.
add_custom_target(hive_proto_generated DEPENDS ${outputs} ${schema_code})
add_library(hive_proto_headers INTERFACE)
add_dependencies(hive_proto_headers hive_proto_generated)
target_include_directories(hive_proto_headers SYSTEM INTERFACE ${generated_folder})
target_link_libraries(hive_proto_headers INTERFACE protobuf::libprotobuf)

add_library(hive_proto STATIC $<TARGET_OBJECTS:hive_proto_requests>)
add_dependencies(hive_proto hive_proto_generated)
add_library(hive::proto ALIAS hive_proto)
set_target_properties(hive_proto PROPERTIES EXPORT_NAME proto)
target_include_directories(hive_proto SYSTEM PUBLIC $<BUILD_INTERFACE:${generated_folder}> $<INSTALL_INTERFACE:include>)
target_link_libraries(hive_proto PUBLIC protobuf::libprotobuf)
hive_precompiled(hive_proto rules)

# The property tests rarely use these messages, so the quick build does not optimize them.
add_library(hive_proto_requests OBJECT)
target_link_libraries(hive_proto_requests PRIVATE hive_proto_headers)
hive_precompiled(hive_proto_requests base)

# message_batch(TARGET BATCH NAME...): compiles the generated sources of these .proto files as one file.
set(unbatched ${outputs})
list(FILTER unbatched INCLUDE REGEX "\\.cc$")
list(TRANSFORM unbatched REPLACE ".*/hive/v1/(.+)\\.pb\\.cc$" "\\1")
function(message_batch target batch)
  set(text)
  foreach(name IN LISTS ARGN)
    # Every generated source has static arrays with these two names.
    string(MAKE_C_IDENTIFIER ${name} suffix)
    string(APPEND text "#include \"hive/v1/${name}.pb.h\"\n"
                       "#define schemas schemas_${suffix}\n#define file_default_instances instances_${suffix}\n"
                       "#include \"hive/v1/${name}.pb.cc\"\n#undef schemas\n#undef file_default_instances\n")
  endforeach()
  file(CONFIGURE OUTPUT ${batch}.cpp CONTENT "${text}" @ONLY)
  target_sources(${target} PRIVATE ${CMAKE_CURRENT_BINARY_DIR}/${batch}.cpp)
  list(REMOVE_ITEM unbatched ${ARGN})
  set(unbatched ${unbatched} PARENT_SCOPE)
endfunction()
message_batch(hive_proto task_messages status access call common resource run task worker event array family)
message_batch(hive_proto plan_messages plan journal files schedule)
message_batch(hive_proto log_messages command limit replication)
message_batch(hive_proto_requests api_messages api messages event_api node_api plan_api)
message_batch(hive_proto_requests other_messages ${unbatched})
