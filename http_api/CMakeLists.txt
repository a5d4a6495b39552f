# hive::gateway: every operation over HTTP, for programs that are no actors.

# The page becomes a part of the program.
foreach(name IN ITEMS html css js)
  file(READ openapi/page.${name} page_${name})
  set_property(DIRECTORY APPEND PROPERTY CMAKE_CONFIGURE_DEPENDS openapi/page.${name})
endforeach()
configure_file(openapi/page_files.cpp.in page_files.cpp @ONLY)

# The comments of the .proto files become the descriptions in the OpenAPI document.
file(GLOB proto_sources CONFIGURE_DEPENDS ${PROJECT_SOURCE_DIR}/proto/hive/v1/*.proto)
set(descriptors ${CMAKE_CURRENT_BINARY_DIR}/commented_descriptors)
set(embed_descriptors ${CMAKE_CURRENT_SOURCE_DIR}/openapi/embed_descriptors.cmake)
add_custom_command(OUTPUT ${descriptors}.cpp BYPRODUCTS ${descriptors}.pb
                   COMMAND protobuf::protoc --include_source_info --descriptor_set_out=${descriptors}.pb
                           -I ${PROJECT_SOURCE_DIR}/proto ${proto_sources}
                   COMMAND ${CMAKE_COMMAND} -DINPUT=${descriptors}.pb -DOUTPUT=${descriptors}.cpp
                           -P ${embed_descriptors}
                   DEPENDS ${proto_sources} ${embed_descriptors} VERBATIM COMMENT "Embedding the comments of hive.v1")

file(GLOB gateway_sources CONFIGURE_DEPENDS *.cpp */*.cpp)
hive_batch(events pages workers .)
hive_library(gateway PRECOMPILED actors SOURCES ${gateway_sources} ${CMAKE_CURRENT_BINARY_DIR}/page_files.cpp
  ${descriptors}.cpp
  LINKS hive::http hive::dashboard hive::client hive::schema hive::gate hive::config PRIVATE_LINKS hive::messages)
