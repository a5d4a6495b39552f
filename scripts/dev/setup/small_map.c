// Preloaded by scripts/dev/setup/with-arm64, limits LMDB's map to 1 GiB. QEMU cannot map a file with more bytes than the
// machine has memory, and hive maps 64 GiB by default.
#define _GNU_SOURCE
#include <dlfcn.h>
#include <errno.h>
#include <stddef.h>

int mdb_env_set_mapsize(void* environment, size_t bytes) {
#ifdef __aarch64__
  if (bytes > (size_t)256 << 30) return ENOMEM;  // as on a kernel with 39-bit addresses
#endif
  const size_t bytes_max = (size_t)1 << 30;
  int (*next)(void*, size_t) = dlsym(RTLD_NEXT, "mdb_env_set_mapsize");
  return next(environment, bytes < bytes_max ? bytes : bytes_max);
}
