# Makes the programs of the quick build faster without optimizing their sources.
#
# Every object has its own copy of the templates and inline functions that it uses, and the linker keeps the first.
# An unoptimized std::string would thus slow down the optimized rules, and the shared libraries too.
#
#   hive_quick_link(PROGRAM NAME...)   links the copies in optimized/NAME.cpp before all others
if(HIVE_QUICK)
  foreach(name IN ITEMS standard_library options)
    add_library(hive_optimized_${name} OBJECT ${CMAKE_CURRENT_LIST_DIR}/optimized/${name}.cpp)
    target_compile_options(hive_optimized_${name} PRIVATE -O2)
  endforeach()
  target_link_libraries(hive_optimized_options PRIVATE CLI11::CLI11)
endif()

function(hive_quick_link target)
  if(NOT HIVE_QUICK)
    return()
  endif()
  foreach(name IN LISTS ARGN)
    # Only link options come before the program's own objects.
    target_link_options(${target} PRIVATE $<TARGET_OBJECTS:hive_optimized_${name}>)
    set_property(TARGET ${target} APPEND PROPERTY LINK_DEPENDS $<TARGET_OBJECTS:hive_optimized_${name}>)
    add_dependencies(${target} hive_optimized_${name})
  endforeach()
  # Each unused library lengthens the symbol lookups at start-up.
  target_link_options(${target} PRIVATE LINKER:--as-needed)
endfunction()
