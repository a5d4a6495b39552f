#include <algorithm>
#include <map>
#include <string>

#include "config/config.hpp"
#include "config/settings_table.hpp"

// Texts that are generated from the table: --print-config, the sample file, docs/reference/configuration.md.
namespace hive::config {

namespace {

bool is_integer(const setting& entry) { return kind_name(entry) == "an integer"; }

std::string allowed_values(const setting& entry) {
  if (!is_integer(entry)) return entry.allowed.empty() ? kind_name(entry) : entry.allowed;
  const std::string unit = unit_name(entry);
  return (entry.is_zero_allowed ? "0, or " : "") + std::to_string(entry.min) + " to " + std::to_string(entry.max) +
         (unit.empty() ? "" : " " + unit);
}

/// Lines of at most 110 columns, each with "# " in front.
std::string as_comment(const std::string& text) {
  constexpr std::size_t columns_max = 110;
  std::string lines;
  std::string line = "#";
  for (std::size_t begin = 0; begin < text.size();) {
    const std::size_t end = std::min(text.find(' ', begin), text.size());
    const std::string word = text.substr(begin, end - begin);
    if (line.size() + 1 + word.size() > columns_max) {
      lines += line + "\n";
      line = "#";
    }
    line += " " + word;
    begin = end + 1;
  }
  return lines + line + "\n";
}

/// Throws std::out_of_range for a section without a description, which fails the test of the generated files.
const std::string& section_title(const std::string& section) {
  static const std::map<std::string, std::string> titles{
      {"node", "The node's data directory, addresses and connections."},
      {"http", "The HTTP API and the dashboard."},
      {"oidc", "Single sign-on and workload identity. See docs/operate/single-sign-on.md."},
      {"webhooks", "Outgoing webhooks."},
      {"files", "The store for files between tasks."},
      {"tracing", "OpenTelemetry traces."},
      {"plain", "Authentication of local users, who need no certificate or token."},
      {"tls", "TLS is enabled when all three files are set. See docs/operate/tls.md."},
      {"cluster", "Cluster membership. A node without a cluster name is standalone. See docs/operate/cluster.md."},
      {"log", "The node's log."},
      {"storage", "The database."},
      {"ledger", "Batching of writes, and backpressure."},
      {"tasks", "Size limits, retention and retry defaults for tasks."},
      {"plans", "Size limits for plans."},
      {"workers", "Worker heartbeats and failure detection."},
      {"events", "The event log and its subscribers."},
      {"testing", "Settings for nodes that tests start."},
      {"client", "Settings for hivectl, hive-worker and programs that use the C++ client."},
  };
  return titles.at(section);
}

std::string sample_of(const std::vector<setting>& settings) {
  std::string text;
  std::string section;
  for (const setting& entry : settings) {
    if (entry.section != section) {
      section = entry.section;
      text += "\n" + as_comment(section_title(section)) + "[" + section + "]\n";
    }
    text += "\n" + as_comment(entry.help + " (" + allowed_values(entry) + ")");
    text += "# " + entry.name + " = " + toml_value(entry) + "\n";
  }
  return text;
}

std::string in_table(const std::string& text) {
  std::string escaped;
  for (const char letter : text) {
    if (letter == '|') escaped += '\\';
    escaped += letter;
  }
  return escaped;
}

std::string markdown_of(const std::vector<setting>& settings) {
  std::string text;
  std::string section;
  for (const setting& entry : settings) {
    if (entry.section != section) {
      section = entry.section;
      text += "\n## [" + section + "]\n\n" + section_title(section) + "\n\n";
      text += "| Setting | Default | Allowed values | Description |\n|---|---|---|---|\n";
    }
    text += "| `" + entry.name + "` | `" + in_table(toml_value(entry)) + "` | " + in_table(allowed_values(entry)) +
            " | " + in_table(entry.help) +
            (entry.short_variable.empty() ? "" : " Also set by `" + entry.short_variable + "`.") + " |\n";
  }
  return text;
}

}  // namespace

std::string print_node_config(const node_config& config) {
  node_config copy = config;  // the table points into what it describes, and this one may be const
  std::string text;
  std::string section;
  for (const setting& entry : settings_of(copy)) {
    if (entry.section != section) {
      text += (section.empty() ? "[" : "\n[") + entry.section + "]\n";
      section = entry.section;
    }
    // Setting it, even to its default, would take the 10 attempts from tasks that are not commands.
    if (full_name(entry) == "tasks.retry_attempts" && !config.tasks.are_attempts_chosen) text += "# ";
    text += entry.name + " = " + toml_value(entry) + "\n";
  }
  return text;
}

std::string sample_node_config() {
  node_config node;
  client_config client;
  return "# All settings of hive, with their defaults. Uncomment a setting to change it.\n"
         "# Environment variables (HIVE_<SECTION>_<NAME>) and the command line override this file.\n" +
         sample_of(settings_of(node)) + sample_of(settings_of(client));
}

std::string configuration_reference() {
  node_config node;
  client_config client;
  return R"(<!-- generated from config/settings_table.cpp; see CONTRIBUTING.md -->
# Configuration

`hived` and the clients read a TOML file. [deploy/hive.toml](../../deploy/hive.toml) is a sample with every setting.
Later sources override earlier ones:

1. The defaults below.
2. The file: `hived --config FILE`. Clients read the file that `HIVE_CONFIG` names, or `./hive.toml`.
3. Environment variables named `HIVE_<SECTION>_<NAME>`, such as `HIVE_NODE_DATA_DIR`. Separate list items with commas.
4. The command line, such as `hived --set workers.grace_ms=3000`.

`hived --print-config` prints the result. Changing a setting needs a restart.

An unknown setting or an invalid value in the file is an error that names the line. An unknown environment variable
only causes a warning. `hived` ignores `[client]`, and clients ignore all other sections.
)" + markdown_of(settings_of(node)) +
         markdown_of(settings_of(client));
}

}  // namespace hive::config
