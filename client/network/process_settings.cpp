#include "client/network/process_settings.hpp"

#include "client/network/forks.hpp"
#include "config/client_settings.hpp"
#include "config/logging.hpp"

namespace hive {

result<config::client_config> process_settings() {
  if (is_forked_child()) return forked_child_error();
  auto settings = config::find_client_config();
  if (!settings) return settings;
  if (!config::is_logging_configured()) {
    if (const auto logging = config::configure_logging(settings->log); !logging) return logging.failure();
  }
  return settings;
}

}  // namespace hive
