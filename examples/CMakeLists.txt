# Builds in the tree, or alone against an installed hive: cmake -S examples -B build -DCMAKE_PREFIX_PATH=<prefix>
cmake_minimum_required(VERSION 4.4)
project(hive_examples LANGUAGES CXX)

if(TARGET hive::client)
  include_directories(${hive_public_include_folder})
else()
  find_package(hive REQUIRED)
endif()

foreach(name IN ITEMS greeter shop word_count_worker)
  add_executable(${name} ${name}.cpp)
  target_compile_features(${name} PRIVATE cxx_std_20)
  target_link_libraries(${name} PRIVATE hive::client)
  if(COMMAND hive_precompiled)  # only in hive's own tree
    hive_precompiled(${name})
  endif()
endforeach()
