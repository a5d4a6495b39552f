# hive::base: the words that every folder shares: ids, error codes, results, the nearest of a list of names, random numbers, roles, the limit of open files, what is UTF-8, and plans in little memory.
set(schema_fields ${PROJECT_BINARY_DIR}/proto/generated/hive/v1/schema_fields.cpp)
set_source_files_properties(${schema_fields} PROPERTIES GENERATED ON)
hive_library(base SOURCES ${schema_fields} duration.cpp errc.cpp error.cpp external_inputs.cpp file_limit.cpp file_tree.cpp folder_parts.cpp glob_pattern.cpp ids.cpp job_pool.cpp json_scanner.cpp markers.cpp nearest_name.cpp packed_plan.cpp random.cpp resource_book.cpp resources.cpp role.cpp sha256.cpp task_scope.cpp text_file.cpp time_text.cpp trace_context.cpp utf8.cpp worker_features.cpp LINKS hive::proto PRIVATE_LINKS OpenSSL::Crypto)
