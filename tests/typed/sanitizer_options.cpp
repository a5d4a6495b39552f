// Selects AddressSanitizer's smallest fake stack. Exceptions leave frames on that stack, and once it is full, every
// call searches all of it. One workflow test throws 100,000 times.
#ifdef __SANITIZE_ADDRESS__
extern "C" const char* __asan_default_options() { return "max_uar_stack_size_log=16"; }
#endif
