# Cross-compiles for ARM64 with clang and the C++ library of GCC 16, because Debian 12 and 13 have no such cross-compiler.
# scripts/build --arm64 sets CMAKE_SYSROOT to the folder of scripts/dev/setup/arm64-root.
set(CMAKE_SYSTEM_NAME Linux)
set(CMAKE_SYSTEM_PROCESSOR aarch64)
set(CMAKE_C_COMPILER clang-22)
set(CMAKE_CXX_COMPILER clang++-22)
file(GLOB hive_gcc_folder ${CMAKE_SYSROOT}/opt/gcc/lib/gcc/*/*)
set(CMAKE_C_FLAGS_INIT --gcc-install-dir=${hive_gcc_folder})
set(CMAKE_CXX_FLAGS_INIT ${CMAKE_C_FLAGS_INIT})
# Test programs must not load Debian's older library.
set(CMAKE_BUILD_RPATH ${hive_gcc_folder})
set(CMAKE_C_COMPILER_TARGET aarch64-linux-gnu)
set(CMAKE_CXX_COMPILER_TARGET aarch64-linux-gnu)
set(CMAKE_CROSSCOMPILING_EMULATOR qemu-aarch64 -L ${CMAKE_SYSROOT})

# Programs such as protoc come from this machine, and everything else from the root folder.
set(CMAKE_FIND_ROOT_PATH_MODE_PROGRAM NEVER)
set(CMAKE_FIND_ROOT_PATH_MODE_LIBRARY ONLY)
set(CMAKE_FIND_ROOT_PATH_MODE_INCLUDE ONLY)
set(CMAKE_FIND_ROOT_PATH_MODE_PACKAGE ONLY)
