# Writes the public headers to ${target}, as they are to be included from there. Part of cmake_install.cmake, and of
# configuring hive as a subproject.
foreach(header IN LISTS headers)
  file(READ ${source}/${header} text)
  string(REGEX REPLACE "#include \"(base|config|client|wire)/([^\"]+)\"" "#include <hive/\\1/\\2>" text "${text}")
  string(REGEX REPLACE "#include \"(hive/v1/[^\"]+)\"" "#include <\\1>" text "${text}")
  if(CMAKE_SCRIPT_MODE_FILE)
    message(STATUS "Installing: ${target}/${header}")
  endif()
  # An unchanged file keeps its time, so that its users are not compiled again.
  file(WRITE ${target}/${header}.new "${text}")
  file(COPY_FILE ${target}/${header}.new ${target}/${header} ONLY_IF_DIFFERENT)
  file(REMOVE ${target}/${header}.new)
endforeach()
