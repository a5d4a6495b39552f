# hive::gateway: every operation over HTTP, for programs that are no actors.

# The page becomes a part of the program.
foreach(name IN ITEMS html css js)
  file(READ openapi/page.${name} page_${name})
  set_property(DIRECTORY APPEND PROPERTY CMAKE_CONFIGURE_DEPENDS openapi/page.${name})
endforeach()
configure_file(openapi/page_files.cpp.in page_files.cpp @ONLY)

file(GLOB gateway_sources CONFIGURE_DEPENDS *.cpp */*.cpp)
hive_library(gateway PRECOMPILED actors SOURCES ${gateway_sources} ${CMAKE_CURRENT_BINARY_DIR}/page_files.cpp
  LINKS hive::http hive::dashboard hive::client hive::schema hive::gate hive::config PRIVATE_LINKS hive::messages)
