// Loads and calls the plugins that its arguments name.
#include <dlfcn.h>

#include <cstdio>

int main(int count, char** arguments) {
  for (int i = 1; i < count; ++i) {
    void* const plugin = ::dlopen(arguments[i], RTLD_NOW);
    if (plugin == nullptr) std::puts(::dlerror());
    if (plugin == nullptr || !reinterpret_cast<bool (*)()>(::dlsym(plugin, "use_hive"))()) return 1;
  }
  return 0;
}
