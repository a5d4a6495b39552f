#include <sstream>

#include <spdlog/logger.h>
#include <caf/logger.hpp>

#include "client/app/app_state.hpp"
#include "client/caf_serving.hpp"
#include "config/logging.hpp"

namespace hive::detail {

void warn_of_lost_listener(const app_state& state) {
  if (state.check_usable())
    config::logger("client")->warn("a subscription has ended app=\"{}\": {}", state.name, handle_was_dropped);
}

void warn_if_app_is_older(const app_state& state, caf::actor_system& system) {
  // Only its logger knows when the system was created. It renders the time since then, cut to whole milliseconds.
  caf::logger::event creation{};
  creation.tstamp = state.created_at - std::chrono::milliseconds{1};
  std::ostringstream since_system;
  system.logger().render(since_system, caf::logger::parse_format("%r"), creation);
  if (!since_system.str().starts_with('-')) return;
  config::logger("client")->warn(
      "an app is older than the actor system of its worker app=\"{}\": declare the system first, or call app.stop() "
      "before the system is destroyed, whose destructor would wait for a busy worker actor",
      state.name);
}

}  // namespace hive::detail
