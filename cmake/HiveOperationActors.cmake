# Writes <hive/caf_operations.hpp>: a typed actor for each of three services, with a line for each of its operations
# that has an HTTP route. The others are parts of the protocol, such as the upload of a large plan.
# This runs while CMake configures, so that editors and linters find the header before anything is built.

function(hive_operation_signatures output service)
  set(source ${PROJECT_SOURCE_DIR}/proto/hive/v1/services/${service}.proto)
  set_property(DIRECTORY APPEND PROPERTY CMAKE_CONFIGURE_DEPENDS ${source})
  file(READ ${source} text)
  string(REPLACE ";" "," text "${text}")  # CMake would split a list there
  string(REGEX MATCHALL "\n  rpc [^\n]+(\n    [^\n]+)+" operations "${text}")
  list(FILTER operations INCLUDE REGEX "http: \"")
  list(TRANSFORM operations REPLACE "^[^(]+\\(([A-Za-z0-9]+)\\) returns \\(([A-Za-z0-9]+)\\).*summary: \"([^\"]+)\".*"
       "\n    // \\3\n    caf::replies_to<v1::\\1>::with<v1::\\2>")
  list(JOIN operations "," signatures)
  set(${output} "${signatures}" PARENT_SCOPE)
endfunction()

block()
  hive_operation_signatures(tasks task_manager)
  hive_operation_signatures(workers worker_registry)
  hive_operation_signatures(plans plan_supervisor)
  list(TRANSFORM hive_public_messages REPLACE "(.+)" "#include <hive/v1/\\1.pb.h>" OUTPUT_VARIABLE includes)
  list(JOIN includes "\n" includes)
  configure_file(${PROJECT_SOURCE_DIR}/client/caf_operations.hpp.in ${hive_public_include_folder}/hive/caf_operations.hpp @ONLY)
endblock()
list(APPEND hive_entry_headers ${hive_public_include_folder}/hive/caf_operations.hpp)
