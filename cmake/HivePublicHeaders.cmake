# What users of the SDK include: <hive/client/client.hpp>, <hive/client/worker.hpp> and what these show. In the tree the same
# names lead to the sources, for the examples, which are built here and against an installed hive.
file(GLOB hive_public_headers CONFIGURE_DEPENDS RELATIVE ${PROJECT_SOURCE_DIR} client/*.hpp)
list(APPEND hive_public_headers
    base/errc.hpp base/error.hpp base/ids.hpp base/packed_plan.hpp base/result.hpp config/config.hpp
    wire/messages/protobuf_inspect.hpp wire/messages/protobuf_value.hpp)
# Of proto/hive/v1.
set(hive_public_messages status access call common resource run task journal messages files worker plan token event api event_api node_api
    plan_api cluster limit bulk schedule definition webhook)

set(hive_public_include_folder ${PROJECT_BINARY_DIR}/public_include)
if(PROJECT_IS_TOP_LEVEL)
  foreach(header IN LISTS hive_public_headers)
    file(CONFIGURE OUTPUT ${hive_public_include_folder}/hive/${header} CONTENT "#include \"${header}\"\n")
  endforeach()
else()
  # A parent project gets the headers as they are installed, so that neither side's can shadow the other's.
  set_property(DIRECTORY APPEND PROPERTY CMAKE_CONFIGURE_DEPENDS ${hive_public_headers})
  block()
    set(headers ${hive_public_headers})
    set(source ${PROJECT_SOURCE_DIR})
    set(target ${hive_public_include_folder}/hive)
    include(InstallHeaders)
  endblock()
endif()
# These are included without their folder, as <hive/hive.hpp>.
set(hive_entry_headers)
foreach(name IN ITEMS hive caf)
  list(APPEND hive_entry_headers ${hive_public_include_folder}/hive/${name}.hpp)
  file(CONFIGURE OUTPUT ${hive_public_include_folder}/hive/${name}.hpp CONTENT "#include <hive/client/${name}.hpp>\n")
endforeach()
include(HiveOperationActors)
