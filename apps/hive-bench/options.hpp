#pragma once

#include <CLI/CLI.hpp>
#include <cstdint>
#include <nlohmann/json.hpp>
#include <string>
#include <string_view>
#include <vector>

namespace hive::bench {

/// What a scenario is told. Each scenario has its own defaults and takes only some of these.
struct bench_options {
  unsigned clients = 1;  // threads of calls; they share one connection, as all clients of a process do
  unsigned workers = 1;
  unsigned slots = 8;
  unsigned payload_bytes = 150;
  unsigned batch = 1'000;
  std::uint64_t waiting = 0;
  std::uint64_t count = 0;      // tasks or steps; the scenario says which
  double duration_seconds = 0;  // 0: as many as `count` says
  std::uint64_t warm_up = 0;    // tasks before the measurement
  double rate = 0;              // open loop, a second; 0: closed loop
  unsigned in_flight = 5'000;   // closed loop: calls at a time, all clients together
  bool is_coalescing = true;
  bool has_scattered_keys = false;  // else the SDK makes the idempotency keys, which ascend
  unsigned layers = 100;
  unsigned needs = 3;
  std::uint64_t seed = 1;
  unsigned tries = 30;
  unsigned writers = 1;
  unsigned size = 500;
  bool is_short = false;
  std::string only;  // the name of one case; empty: all
  unsigned nodes = 1;
  std::string endpoint;                    // empty: a node of its own
  std::string folder;                      // empty: the system's temporary folder
  std::string hived;                       // empty: the one beside this program
  std::vector<std::string> node_settings;  // "node.polling=off"
  double retention_seconds = 0;            // 0: chosen from the duration
  std::string plot_file;
  std::string samples_file;
  bool asks_for_core = false;  // each task does; no option sets this
};

/// Names of the options that a scenario may take: the long option without dashes ("payload-bytes").
using option_names = std::vector<std::string_view>;

/// Adds these options to the command; an unknown name is a std::logic_error. CLI11 refuses out-of-range
/// values, --count together with --duration, and --nodes, --hived or --set together with --connect.
void add_options(CLI::App& command, bench_options& into, const option_names& names);

/// The values of these options, for the report: {"payload_bytes": 150, ...}.
nlohmann::json describe_settings(const bench_options& options, const option_names& names);

}  // namespace hive::bench
