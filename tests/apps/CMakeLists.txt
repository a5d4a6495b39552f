# A folder takes part once it exists.
foreach(folder IN ITEMS executor hived/peers hived/outgoing hived/file_store hived hivectl hive-worker hive_bench)
  if(EXISTS ${CMAKE_CURRENT_SOURCE_DIR}/${folder}/CMakeLists.txt)
    add_subdirectory(${folder})
  endif()
endforeach()
