# Build settings that hold for every target.
set(CMAKE_CXX_STANDARD 23)
set(CMAKE_CXX_STANDARD_REQUIRED ON)
set(CMAKE_CXX_EXTENSIONS OFF)
set(CMAKE_CXX_SCAN_FOR_MODULES OFF)  # there are no modules, and the scan would read every source twice
set(CMAKE_POSITION_INDEPENDENT_CODE ON)

# Members of a cluster must compute the same rows on every processor, so the others follow x86-64: char is signed, and
# a * b + c is rounded twice.
if(NOT CMAKE_SYSTEM_PROCESSOR STREQUAL "x86_64")
  add_compile_options(-fsigned-char -ffp-contract=off)
endif()

# A parent project chooses the build type, the flags and the tools.
if(NOT PROJECT_IS_TOP_LEVEL)
  # We inherit the parent's include folders, which may have a base/error.hpp of their own.
  include_directories(BEFORE ${PROJECT_SOURCE_DIR})
  set(CMAKE_UNITY_BUILD OFF)  # it would merge our batches, whose file-local names clash
  return()
endif()

# FindCAF.cmake gives the reason. Targets without CAF need it too, because they share precompiled headers with the others.
add_compile_definitions(_GLIBCXX_NO_ASSERTIONS)

if(NOT CMAKE_BUILD_TYPE)
  set(CMAKE_BUILD_TYPE RelWithDebInfo CACHE STRING "" FORCE)
endif()
set(CMAKE_CXX_FLAGS_RELWITHDEBINFO "-O2 -g1")
set(CMAKE_EXPORT_COMPILE_COMMANDS ON)
set(CMAKE_RUNTIME_OUTPUT_DIRECTORY ${CMAKE_BINARY_DIR}/bin)
set_property(GLOBAL PROPERTY USE_FOLDERS ON)

option(HIVE_SANITIZE "Build with AddressSanitizer and UndefinedBehaviorSanitizer" OFF)
option(HIVE_SANITIZE_THREADS "Build with ThreadSanitizer" OFF)
option(HIVE_QUICK "Build without optimisation, for the next try of a change" OFF)
# Optimized rules take three times as long to compile. Only the many seeds of the long tests repay that.
option(HIVE_OPTIMIZE_RULES "In the quick build, optimize the rules and their property tests" OFF)
# Only CI turns this on, because every version of a compiler has warnings of its own.
option(HIVE_WERROR "Warnings are errors" OFF)
# Messages are allocated in one thread and freed in another: glibc's allocator costs a third of the node's rate.
option(HIVE_JEMALLOC "The programs use jemalloc" ON)

find_program(CCACHE_PROGRAM ccache)
if(CCACHE_PROGRAM)
  # Huge pages save the compiler most of its page faults.
  set(CMAKE_CXX_COMPILER_LAUNCHER ${CMAKE_COMMAND} -E env GLIBC_TUNABLES=glibc.malloc.hugetlb=1
      CCACHE_BASEDIR=${CMAKE_SOURCE_DIR} CCACHE_NOHASHDIR=1 CCACHE_DEPEND=1 CCACHE_PCH_EXTSUM=1
      CCACHE_SLOPPINESS=pch_defines,time_macros ${CCACHE_PROGRAM})
endif()

# Nobody replaces our functions when a program is loaded; gcc would not inline those of a library for fear of it.
if(CMAKE_CXX_COMPILER_ID STREQUAL "GNU")
  add_compile_options(-fno-semantic-interposition)
  # GCC stops inlining when a source has grown by 40%, which a batch of many files reaches too early.
  add_compile_options($<$<COMPILE_LANG_AND_ID:CXX,GNU>:--param=inline-unit-growth=80>)
endif()

# Links the compiler's arithmetic helpers statically. Debian 12's libgcc_s lacks some, such as one that std::format uses.
string(APPEND CMAKE_CXX_STANDARD_LIBRARIES " -lgcc")

if(HIVE_SANITIZE)
  # -O2 costs half as much again to compile instrumented code, and hides no less.
  set(CMAKE_CXX_FLAGS_RELWITHDEBINFO "-O1 -g1")
  # CAF 0.17 binds references through null in its type-erased views: that one check stays off.
  add_compile_options(-fsanitize=address,undefined -fno-sanitize=null,vptr -fno-sanitize-recover=undefined
                      -fno-omit-frame-pointer)
  add_link_options(-fsanitize=address,undefined)
endif()

if(HIVE_SANITIZE_THREADS)
  add_compile_options(-fsanitize=thread)
  add_link_options(-fsanitize=thread)
endif()

if(HIVE_QUICK)
  set(CMAKE_CXX_FLAGS_RELWITHDEBINFO "-O0 -g0")
endif()

find_program(LLD_PROGRAM ld.lld)
if(LLD_PROGRAM)
  add_link_options(-fuse-ld=lld)
  if(CMAKE_CROSSCOMPILING)  # a cross-compiler does not look for ld.lld on the PATH
    file(REAL_PATH ${LLD_PROGRAM} lld_file)
    cmake_path(GET lld_file PARENT_PATH lld_folder)
    add_link_options(-B${lld_folder})
  endif()
endif()
