#include "config/config.hpp"

#include <mutex>
#include <set>

#include <spdlog/logger.h>

#include "config/logging.hpp"
#include "config/settings_loader.hpp"
#include "config/settings_table.hpp"

namespace hive::config {

namespace {

/// Warns once per variable, because a program may load its settings several times.
void warn_of(const std::vector<unknown_variable>& variables) {
  static std::mutex mutex;
  static std::set<std::string> warned;
  const std::lock_guard lock(mutex);
  for (const unknown_variable& variable : variables) {
    if (warned.insert(variable.name).second)
      logger("config")->warn("unknown environment variable name={}: it is ignored{}", variable.name, variable.hint);
  }
}

template <class Config, class OtherConfig>
result<Config> load(const std::string& path, const std::vector<setting_override>& overrides) {
  Config config;
  OtherConfig other;
  std::vector<setting> settings = settings_of(config);
  const std::vector<setting> foreign = settings_of(other);
  if (!path.empty()) {
    if (auto done = read_file(path, settings, section_names(foreign)); !done) return done.failure();
  }
  warn_of(find_unknown_variables(settings, foreign));
  if (auto done = read_environment(settings); !done) return done.failure();
  if (auto done = read_overrides(overrides, settings); !done) return done.failure();
  if (auto done = check_together(settings); !done) return done.failure();
  return config;
}

}  // namespace

result<node_config> load_node_config(const std::string& path, const std::vector<setting_override>& overrides) {
  auto loaded = load<node_config, client_config>(path, overrides);
  if (!loaded) return loaded;
  loaded->tls.connections_max = loaded->node.connections_max;
  loaded->tls.handshake_ms = loaded->node.handshake_ms;
  loaded->tls.idle_ms = loaded->node.idle_ms;
  return loaded;
}

result<client_config> load_client_config(const std::string& path, const std::vector<setting_override>& overrides) {
  return load<client_config, node_config>(path, overrides);
}

}  // namespace hive::config
