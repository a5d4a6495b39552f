#include "config/config.hpp"

#include <algorithm>
#include <mutex>
#include <set>
#include <type_traits>

#include <spdlog/logger.h>

#include "config/logging.hpp"
#include "config/settings_loader.hpp"
#include "config/settings_table.hpp"

namespace hive::config {

namespace {

/// Warns once per variable, because a program may load its settings several times.
void warn_of(const std::vector<unknown_variable>& variables) {
  static std::mutex mutex;
  static auto& warned = *new std::set<std::string>;  // a static destructor may load settings
  const std::lock_guard lock(mutex);
  for (const unknown_variable& variable : variables) {
    if (warned.insert(variable.name).second)
      logger("config")->warn("unknown environment variable name={}: it is ignored{}", variable.name, variable.hint);
  }
}

bool is_given(const std::vector<setting>& settings, const std::string& name) {
  return std::any_of(settings.begin(), settings.end(),
                     [&](const setting& entry) { return full_name(entry) == name && entry.origin != "default"; });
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
  if constexpr (std::is_same_v<Config, node_config>) {
    // Whoever sets a size, or 0 to keep all history, has decided how much to keep.
    if (is_given(settings, "storage.keep_bytes_max") && !is_given(settings, "storage.keep_percent_max"))
      config.storage.keep_percent_max = 0;
    config.storage.is_keep_chosen =
        is_given(settings, "storage.keep_bytes_max") || is_given(settings, "storage.keep_percent_max");
    config.tasks.are_attempts_chosen = is_given(settings, "tasks.retry_attempts");
    if (config.http.without_tls) config.http.trust_local_users = false;
  }
  return config;
}

}  // namespace

result<node_config> load_node_config(const std::string& path, const std::vector<setting_override>& overrides) {
  return load<node_config, client_config>(path, overrides);
}

result<client_config> load_client_config(const std::string& path, const std::vector<setting_override>& overrides) {
  return load<client_config, node_config>(path, overrides);
}

}  // namespace hive::config
