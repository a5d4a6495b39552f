# hive::operations: what the schema says of its operations besides their messages, and who may do them.
hive_library(operations SOURCES access.cpp operations.cpp LINKS hive::proto hive::base)
if(NOT PROJECT_IS_TOP_LEVEL)  # the SDK needs no more
  return()
endif()
# hive::schema: the form of messages for people, scripts and HTTP: JSON, in both directions.
hive_library(schema PRECOMPILED rules SOURCES json_fields.cpp json_layout.cpp json_reader.cpp json_tree.cpp
             json_values.cpp json_writer.cpp
             LINKS hive::operations hive::base nlohmann_json::nlohmann_json)
