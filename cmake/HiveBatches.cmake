# Unity builds: the sources of one folder are compiled as one file, so that they share the cost of headers and templates.
# A batch costs about two seconds before its first line, so small folders share one (hive_batch).
# File-local names must therefore be unique within a batch, except in tests (see WriteTestBatch.cmake).
# -DHIVE_UNITY=OFF compiles every source by itself, which also gives editors a compile command for each.
#
# CMake's own UNITY_BUILD writes absolute paths into the batch files, and ccache could not reuse them in another checkout.
option(HIVE_UNITY "Compile the sources in batches" ON)

# hive_batch(SUB_FOLDER FOLDER...): these folders share one batch, named after the first. Call it before hive_sources.
# Keep a batch below about 20 s, because every change to one of its files compiles all of them.
function(hive_batch first)
  foreach(folder IN LISTS ARGV)
    cmake_path(SET pattern NORMALIZE ${folder}/*.cpp)
    file(GLOB sources ${pattern})
    if(NOT sources)
      message(FATAL_ERROR "hive_batch: there are no sources in ${CMAKE_CURRENT_SOURCE_DIR}/${folder}")
    endif()
    set_source_files_properties(${sources} PROPERTIES HIVE_BATCH ${first})
  endforeach()
endfunction()

# hive_sources(TARGET SOURCE...): adds sources to a target. Generated sources, and those with the property
# SKIP_UNITY_BUILD_INCLUSION, are compiled by themselves.
function(hive_sources target)
  set(folders)
  foreach(source IN LISTS ARGN)
    cmake_path(ABSOLUTE_PATH source NORMALIZE)
    cmake_path(IS_PREFIX PROJECT_BINARY_DIR ${source} is_generated)
    get_source_file_property(is_separate ${source} SKIP_UNITY_BUILD_INCLUSION)
    if(NOT HIVE_UNITY OR is_generated OR is_separate)
      target_sources(${target} PRIVATE ${source})
      continue()
    endif()
    get_source_file_property(shared_batch ${source} HIVE_BATCH)
    cmake_path(GET source PARENT_PATH folder)
    if(shared_batch)
      set(folder ${CMAKE_CURRENT_SOURCE_DIR}/${shared_batch})
    endif()
    cmake_path(RELATIVE_PATH source BASE_DIRECTORY ${PROJECT_SOURCE_DIR})
    cmake_path(RELATIVE_PATH folder BASE_DIRECTORY ${PROJECT_SOURCE_DIR})
    string(REPLACE "/" "." folder ${folder})
    list(APPEND folders ${folder})
    list(APPEND sources_of_${folder} ${source})
  endforeach()

  list(REMOVE_DUPLICATES folders)
  foreach(folder IN LISTS folders)
    set(batch ${CMAKE_CURRENT_BINARY_DIR}/batches/${target}/${folder}.cpp)
    set(sources ${sources_of_${folder}})
    if(folder MATCHES "^tests")
      set(writer ${CMAKE_CURRENT_FUNCTION_LIST_DIR}/WriteTestBatch.cmake)
      list(TRANSFORM sources PREPEND ${PROJECT_SOURCE_DIR}/ OUTPUT_VARIABLE paths)
      add_custom_command(OUTPUT ${batch} DEPENDS ${paths} ${writer} COMMENT "Batching ${folder}" VERBATIM
                         COMMAND ${CMAKE_COMMAND} -DROOT=${PROJECT_SOURCE_DIR} "-DSOURCES=${sources}" -DBATCH=${batch} -P ${writer})
    else()
      list(TRANSFORM sources REPLACE "(.+)" "#include \"\\1\"\n")
      list(JOIN sources "" includes)
      file(CONFIGURE OUTPUT ${batch} CONTENT "${includes}" @ONLY)
    endif()
    target_sources(${target} PRIVATE ${batch})
  endforeach()
  target_include_directories(${target} PRIVATE ${PROJECT_SOURCE_DIR})
  # GCC takes an included source for a header, where a member of a file-local type would be a mistake.
  target_compile_options(${target} PRIVATE $<$<CXX_COMPILER_ID:GNU>:-Wno-subobject-linkage>)
endfunction()
