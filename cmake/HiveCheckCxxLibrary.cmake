# hive needs the C++ library of GCC 16, and so does every program that links the SDK. clang can use that library too.
# Sets hive_cxx_library_problem to a message if the compiler has another one.
include(CheckSourceCompiles)
check_source_compiles(CXX "#include <cstddef>
static_assert(_GLIBCXX_RELEASE >= 16);
int main() {}" HIVE_HAS_GCC_16_LIBRARY)
set(hive_cxx_library_problem "")
if(NOT HIVE_HAS_GCC_16_LIBRARY)
  unset(HIVE_HAS_GCC_16_LIBRARY CACHE)  # so that the next try checks again
  string(CONCAT hive_cxx_library_problem
         "hive needs GCC 16 or newer with its C++ library, but ${CMAKE_CXX_COMPILER} uses another library. Install GCC 16, "
         "and configure an empty build folder with CXX set to its g++. For clang, name it with --gcc-install-dir.")
endif()
