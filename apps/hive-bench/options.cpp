#include "apps/hive-bench/options.hpp"

#include <algorithm>
#include <functional>
#include <map>
#include <stdexcept>

namespace hive::bench {
namespace {

struct option_entry {
  std::string_view name;
  std::function<CLI::Option*(CLI::App&, bench_options&)> add;
  std::function<nlohmann::json(const bench_options&)> value;
};

template <class Value>
option_entry number(std::string_view name, Value bench_options::*field, double from, double to, std::string about) {
  return {name,
          [=](CLI::App& command, bench_options& into) {
            return command.add_option("--" + std::string{name}, into.*field, about)
                ->capture_default_str()
                ->check(CLI::Range(from, to));
          },
          [=](const bench_options& from_options) { return nlohmann::json(from_options.*field); }};
}

option_entry text(std::string_view name, std::string bench_options::*field, const std::string& about) {
  return {name,
          [=](CLI::App& command, bench_options& into) {
            return command.add_option("--" + std::string{name}, into.*field, about);
          },
          [=](const bench_options& from_options) { return nlohmann::json(from_options.*field); }};
}

// As a check of CLI11: what is wrong, or nothing.
std::string explain_nodes(const std::string& text) {
  if (text == "1" || text == "3" || text == "5") return {};
  return "must be 1, 3 or 5, not " + text + ": an even number of nodes tolerates no more failures than one node fewer";
}

const std::vector<option_entry>& entries() {
  using options = bench_options;
  static const std::vector<option_entry> all{
      number("clients", &options::clients, 1, 64, "Client threads, which share one connection"),
      number("workers", &options::workers, 1, 10'000, "Number of workers"),
      number("slots", &options::slots, 1, 4096, "Slots per worker"),
      number("payload-bytes", &options::payload_bytes, 0, 1 << 20, "Payload size of each task"),
      number("batch", &options::batch, 1, 10'000, "Tasks per batch"),
      number("waiting", &options::waiting, 0, 100'000'000,
             "Tasks left waiting while others are dispatched; 0 uses --count"),
      number("count", &options::count, 1, 100'000'000, "Number of tasks, steps or events"),
      number("duration", &options::duration_seconds, 0.1, 86'400, "Seconds to run, instead of --count"),
      number("warm-up", &options::warm_up, 0, 10'000'000, "Tasks to run before measuring"),
      number("rate", &options::rate, 0.01, 10'000'000,
             "Open-loop rate per second, with latency measured from the intended start (closed loop if unset)"),
      number("in-flight", &options::in_flight, 1, 100'000, "Concurrent requests across all clients, without --rate"),
      {"coalescing",
       [](CLI::App& command, options& into) {
         return command.add_flag("--coalescing,!--no-coalescing", into.is_coalescing,
                                 "Combine concurrent requests into one message (default)");
       },
       [](const options& from) { return nlohmann::json(from.is_coalescing); }},
      {"scattered-keys",
       [](CLI::App& command, options& into) {
         return command.add_flag("--scattered-keys", into.has_scattered_keys,
                                 "Use random idempotency keys, like UUIDs, instead of the client's ascending ones");
       },
       [](const options& from) { return nlohmann::json(from.has_scattered_keys); }},
      number("layers", &options::layers, 1, 1'000'000, "Layers of the random graph"),
      number("needs", &options::needs, 1, 1'000, "Maximum dependencies of a step on the previous layer"),
      number("seed", &options::seed, 0, 9e15, "Seed of the random choices"),
      number("tries", &options::tries, 1, 10'000, "Number of repetitions"),
      number("writers", &options::writers, 0, 64, "Clients that write continuously in the background"),
      number("size", &options::size, 1, 999, "Number of keys, queues or other things in the smaller run"),
      {"short",
       [](CLI::App& command, options& into) {
         return command.add_flag("--short", into.is_short, "Run only the pairs of keys and queues, not all pairs");
       },
       [](const options& from) { return nlohmann::json(from.is_short); }},
      text("only", &options::only, "Run only this case, such as fair_keys_and_limit_keys"),
      {"nodes",
       [](CLI::App& command, options& into) {
         return command.add_option("--nodes", into.nodes, "Nodes to start: 1 is standalone, 3 or 5 form a cluster")
             ->capture_default_str()
             ->check(CLI::Validator(explain_nodes, "1, 3 or 5"));
       },
       // How many there are behind --connect nobody told.
       [](const options& from) {
         return from.endpoint.empty() ? nlohmann::json(from.nodes) : nlohmann::json(nullptr);
       }},
      text("connect", &options::endpoint, "Use running nodes at HOST:PORT[,HOST:PORT...] instead of starting any"),
      text("folder", &options::folder, "Folder for the started nodes' data (default: the temporary folder)"),
      text("hived", &options::hived, "Path of the node program to start (default: the hived beside this program)"),
      {"set",
       [](CLI::App& command, options& into) {
         return command.add_option("--set", into.node_settings, "A setting for the started nodes; may be repeated")
             ->type_name("SECTION.KEY=VALUE")
             ->allow_extra_args(false);
       },
       [](const options& from) { return nlohmann::json(from.node_settings); }},
      {"retention",
       [](CLI::App& command, options& into) {
         return command
             .add_option("--retention", into.retention_seconds,
                         "Seconds to keep finished tasks and events (default: a quarter of the run, at most 60)")
             ->check(CLI::Range(1.0, 86'400.0));
       },
       [](const options& from) { return nlohmann::json(from.retention_seconds); }},
      text("plot", &options::plot_file, "Write a plot of latency, memory and file size over time to this SVG file"),
      text("samples", &options::samples_file, "Write the plot's data to this JSON file"),
  };
  return all;
}

const option_entry& entry_of(std::string_view name) {
  const auto found =
      std::find_if(entries().begin(), entries().end(), [&](const option_entry& one) { return one.name == name; });
  if (found == entries().end()) throw std::logic_error("no such option: " + std::string{name});
  return *found;
}

}  // namespace

void add_options(CLI::App& command, bench_options& into, const option_names& names) {
  std::map<std::string_view, CLI::Option*> added;
  for (const auto name : names) added[name] = entry_of(name).add(command, into);
  if (added.contains("duration") && added.contains("count")) added["duration"]->excludes(added["count"]);
  if (added.contains("duration") && !added.contains("count")) added["duration"]->description("Seconds to run");
  if (added.contains("rate") && added.contains("retention"))
    added["rate"]->description("Tasks per second (default: half of the top rate)")->default_str("");
  for (const auto* const name : {"hived", "set"}) {
    if (added.contains(name) && added.contains("connect")) added[name]->excludes(added["connect"]);
  }
  if (added.contains("nodes") && added.contains("connect")) {
    command.parse_complete_callback([nodes = added["nodes"], connect = added["connect"]] {
      if (nodes->count() > 0 && connect->count() > 0)
        throw CLI::ExcludesError("--nodes starts new nodes and --connect uses running ones: give only one of them",
                                 CLI::ExitCodes::ExcludesError);
    });
  }
}

nlohmann::json describe_settings(const bench_options& options, const option_names& names) {
  auto settings = nlohmann::json::object();
  for (const auto name : names) {
    std::string field{name};
    std::replace(field.begin(), field.end(), '-', '_');
    if (field == "duration" || field == "retention") field += "_seconds";
    if (field == "rate") field = "rate_per_second";
    settings[field] = entry_of(name).value(options);
  }
  return settings;
}

}  // namespace hive::bench
