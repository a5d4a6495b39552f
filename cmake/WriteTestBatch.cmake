# cmake -DROOT=FOLDER -DSOURCES=LIST -DBATCH=FILE -P WriteTestBatch.cmake
# Writes the unity file of a folder of tests. Each test file gets a namespace of its own, so that its local names and
# using-directives stay local. The includes of all files come first, as they must be outside of those namespaces.
# Files that open a named namespace themselves, and support files, come last and are not wrapped.
set(includes)
set(wrapped)
set(unwrapped)
foreach(source IN LISTS SOURCES)
  file(STRINGS ${ROOT}/${source} lines REGEX "^#include")
  list(TRANSFORM lines REPLACE "^(#include [^ ]+).*" "\\1")
  list(APPEND includes ${lines})
  file(STRINGS ${ROOT}/${source} named_namespaces REGEX "^namespace [a-zA-Z0-9_:]+ {")
  cmake_path(GET source STEM name)
  if(name MATCHES "_test$" AND NOT named_namespaces)
    string(APPEND wrapped "namespace ${name} {\n#include \"${source}\"\n}\n")
  else()
    string(APPEND unwrapped "#include \"${source}\"\n")
  endif()
endforeach()
list(REMOVE_DUPLICATES includes)
list(JOIN includes "\n" includes)
file(CONFIGURE OUTPUT ${BATCH} CONTENT "${includes}\n${wrapped}${unwrapped}" @ONLY)
