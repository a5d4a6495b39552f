// Preloaded into a program (LD_PRELOAD), tells LMDB that the kernel's pages have HIVE_TEST_PAGE_BYTES bytes. Other
// libraries get the true size, because an allocator relies on the alignment of what it maps.
#include <dlfcn.h>
#include <unistd.h>

#include <cstdlib>
#include <cstring>

extern "C" long sysconf(int name) noexcept {
  const char* page_bytes = name == _SC_PAGESIZE ? std::getenv("HIVE_TEST_PAGE_BYTES") : nullptr;
  Dl_info caller{};
  if (page_bytes != nullptr && ::dladdr(__builtin_return_address(0), &caller) != 0 &&
      std::strstr(caller.dli_fname, "liblmdb") != nullptr) {
    return std::strtol(page_bytes, nullptr, 10);
  }
  return reinterpret_cast<long (*)(int)>(::dlsym(RTLD_NEXT, "sysconf"))(name);
}
