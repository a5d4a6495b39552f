// Gives AddressSanitizer its smallest fake stack. It does not free all the frames that an exception unwinds, and then
// searches the whole of that stack at each call. One test of workflows throws 100,000 times.
#ifdef __SANITIZE_ADDRESS__
extern "C" const char* __asan_default_options() { return "max_uar_stack_size_log=16"; }
#endif
