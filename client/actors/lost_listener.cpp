#include <spdlog/logger.h>

#include "client/app/app_state.hpp"
#include "client/caf_serving.hpp"
#include "config/logging.hpp"

namespace hive::detail {

void warn_of_lost_listener(const app_state& state) {
  if (state.check_usable())
    config::logger("client")->warn("a subscription has ended app=\"{}\": {}", state.name, handle_was_dropped);
}

}  // namespace hive::detail
