# cmake -DBUILD=... -DCONSUMERS=... -DCOMPILER=... -DSANITIZE=... -P install_package.cmake
include(${CMAKE_CURRENT_LIST_DIR}/run.cmake)
set(work ${BUILD}/install_package_test)
set(prefix ${work}/prefix)
file(REMOVE_RECURSE ${work})

run(${CMAKE_COMMAND} --install ${BUILD} --component sdk --prefix ${prefix})

# An installed package must not point back into the source or build tree.
file(GLOB_RECURSE package_files ${prefix}/*.cmake ${prefix}/*.pc)
foreach(file IN LISTS package_files)
  file(READ ${file} text)
  string(REPLACE "${prefix}" "" text "${text}")
  if(text MATCHES "${BUILD}")
    message(FATAL_ERROR "${file} names the build folder")
  endif()
endforeach()

set(flags)
set(sanitizers)
if(SANITIZE)
  set(sanitizers "-fsanitize=address,undefined -fno-sanitize=null,vptr")
  set(flags "-DCMAKE_CXX_FLAGS=${sanitizers}")
endif()
foreach(consumer IN LISTS CONSUMERS)
  get_filename_component(name ${consumer} NAME)
  run(${CMAKE_COMMAND} -S ${consumer} -B ${work}/${name} -G Ninja -DCMAKE_CXX_COMPILER=${COMPILER}
      -DCMAKE_PREFIX_PATH=${prefix} ${flags})
  run(${CMAKE_COMMAND} --build ${work}/${name})
endforeach()
run(${work}/consumer/consumer)

# The same program without CMake.
file(GLOB_RECURSE description ${prefix}/hive.pc)
run(pkg-config --cflags --libs ${description})
separate_arguments(arguments UNIX_COMMAND "${sanitizers} ${output}")
run(${COMPILER} -std=c++20 ${CMAKE_CURRENT_LIST_DIR}/consumer/main.cpp ${arguments} -o ${work}/with-pkg-config)
run(${work}/with-pkg-config)

# Two plugins in one process: one linked by CMake, one by pkg-config.
file(GLOB_RECURSE description ${prefix}/hive-shared.pc)
run(pkg-config --cflags --libs ${description})
separate_arguments(arguments UNIX_COMMAND "${sanitizers} ${output}")
run(${COMPILER} -std=c++20 -shared -fPIC ${CMAKE_CURRENT_LIST_DIR}/consumer/plugin.cpp ${arguments} -o ${work}/second.so)
run(${work}/consumer/host ${work}/second.so ${work}/consumer/libplugin.so)
file(REMOVE_RECURSE ${work})
