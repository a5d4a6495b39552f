# hive::client: the C++ SDK. The headers in this folder are what its users see; all else stands in folders of its own.
file(GLOB client_sources CONFIGURE_DEPENDS */*.cpp)
hive_library(client PRECOMPILED actors SOURCES ${client_sources}
  LINKS hive::base hive::operations hive::config hive::gate hive::proto PRIVATE_LINKS hive::messages)
target_include_directories(hive_client PUBLIC $<BUILD_INTERFACE:${hive_public_include_folder}>)
if(NOT PROJECT_IS_TOP_LEVEL)
  set_target_properties(hive_client PROPERTIES SYSTEM ON)  # the parent's warnings do not apply to our headers
endif()
