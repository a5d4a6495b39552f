// Optimized copies of the CLI11 functions that hivectl builds its commands with. See ../HiveQuickLink.cmake.
#include <CLI/CLI.hpp>
#include <string>

namespace hive {

/// Never called. It has external linkage so that the compiler emits the inline functions that it uses.
// NOLINTNEXTLINE(misc-use-internal-linkage)
void emit_option_functions(CLI::App& app, std::string& text, bool& flag) {
  app.add_subcommand(text, text)->add_option(text, text, text);
  app.add_flag(text, flag, std::string{text});
}

}  // namespace hive
