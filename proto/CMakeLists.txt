# hive::proto: the generated hive.v1 types.
set(names status call common resource task journal files worker plan token event command api event_api node_api plan_api
          cluster replication array family limit schedule definition bulk webhook operation services
          services/node services/task_manager services/worker_registry services/dispatcher services/plan_supervisor services/event_bus services/cluster_manager)
set(generated_folder ${CMAKE_CURRENT_BINARY_DIR}/generated)
set(outputs)
file(MAKE_DIRECTORY ${generated_folder})
# One command for each: what is generated does not depend on the files that it imports.
foreach(name IN LISTS names)
  set(source ${CMAKE_CURRENT_SOURCE_DIR}/hive/v1/${name}.proto)
  set(generated ${generated_folder}/hive/v1/${name}.pb.cc ${generated_folder}/hive/v1/${name}.pb.h)
  add_custom_command(OUTPUT ${generated}
                     COMMAND protobuf::protoc --cpp_out=${generated_folder} -I ${CMAKE_CURRENT_SOURCE_DIR} ${source}
                     DEPENDS ${source} VERBATIM COMMENT "protoc hive.v1 ${name}")
  list(APPEND outputs ${generated})
endforeach()

# The precompiled headers hold generated headers, and the generated sources use the precompiled headers.
add_custom_target(hive_proto_generated DEPENDS ${outputs})
add_library(hive_proto_headers INTERFACE)
add_dependencies(hive_proto_headers hive_proto_generated)
target_include_directories(hive_proto_headers SYSTEM INTERFACE ${generated_folder})
target_link_libraries(hive_proto_headers INTERFACE protobuf::libprotobuf)

add_library(hive_proto STATIC ${outputs})
add_dependencies(hive_proto hive_proto_generated)
add_library(hive::proto ALIAS hive_proto)
set_target_properties(hive_proto PROPERTIES EXPORT_NAME proto)
target_include_directories(hive_proto SYSTEM PUBLIC $<BUILD_INTERFACE:${generated_folder}> $<INSTALL_INTERFACE:include>)
target_link_libraries(hive_proto PUBLIC protobuf::libprotobuf)
hive_precompiled(hive_proto rules)
