#include <clocale>
#include <cstdlib>
#include <cstring>
#include <iostream>

#include "apps/command_line/command_line.hpp"
#include "apps/hivectl/commands/command_tree.hpp"
#include "apps/hivectl/output/advice.hpp"
#include "apps/hivectl/output/standard_output.hpp"
#include "apps/hivectl/output/terminal_text.hpp"
#include "apps/hivectl/session.hpp"

namespace {

constexpr const char* about =
    "hivectl is the command-line client for hive. It manages tasks, plans, workers and clusters.";

/// As far as the line was understood: "hivectl task create".
std::string command_path(const CLI::App& app) {
  std::string path = "hivectl";
  for (const auto* inner = &app; !inner->get_subcommands().empty();) {
    inner = inner->get_subcommands().front();
    path += " " + inner->get_name();
  }
  return path;
}

/// "error: ..." and where to read on, as for failures of other kinds.
std::string describe_usage_failure(const CLI::App* app, const CLI::Error& problem) {
  return std::string{"error: "} + problem.what() + "\nnext:  " + command_path(*app) + " --help\n";
}

int run(int argc, char** argv) {
  if (const std::string bad = hive::command_line::find_bad_argument(argc, argv); !bad.empty())
    return hive::hivectl::fail_usage(bad, {});
  std::setlocale(LC_TIME, "C");
  hive::hivectl::session context;
  CLI::App app{about, "hivectl"};
  hive::hivectl::add_command_tree(app, context, HIVE_VERSION);
  app.failure_message(describe_usage_failure);

  try {
    app.parse(argc, argv);
  } catch (const CLI::ParseError& problem) {
    if (problem.get_exit_code() != 0) {
      const std::string unknown = hive::command_line::describe_unknown_word(app, {argv + 1, argv + argc});
      if (!unknown.empty()) return hive::hivectl::fail_usage(unknown, command_path(app) + " --help");
    }
    const int status = app.exit(problem);
    return status == 0 ? 0 : hive::hivectl::exit_usage;
  }
  context.out.set_format(context.format);
  if (!context.out.is_table()) hive::hivectl::collect_advice();
  try {
    return context.action ? context.action() : hive::hivectl::exit_usage;
  } catch (const std::exception& problem) {
    return hive::hivectl::fail(context, {hive::errc::internal, problem.what(), {}});
  }
}

}  // namespace

int main(int argc, char** argv) {
  hive::hivectl::hold_standard_descriptors();
  hive::hivectl::standard_output output;
  int status = run(argc, argv);
  // Advice is left over if the command has failed before it printed its JSON.
  for (const std::string& line : hive::hivectl::take_advice())
    std::cerr << "note: " << hive::hivectl::one_line(line) << "\n";
  if (const int reason = output.finish(); reason != 0) {
    std::cerr << "error: the output could not be written: " << std::strerror(reason) << "\n";
    if (status == 0) status = hive::hivectl::exit_output_lost;
  }
  std::cerr << std::flush;
  // The SDK's threads live as long as the process: nothing global may be destroyed under them.
  std::_Exit(status);
}
