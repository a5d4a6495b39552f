// Serves the task `square` with an actor, until SIGTERM or SIGINT.
#include "tasks.hpp"

using square_actor = hive::task_actor<area, side>;

square_actor::behavior_type squarer() {
  return {[](side given) -> caf::result<area> {
    if (given.length < 0)
      return hive::without_retry(hive::make_error(hive::errc::invalid_argument, "must not be negative", "length"));
    return area{std::int64_t{given.length} * given.length};
  }};
}

int main() {
  caf::actor_system_config config;
  caf::actor_system system{config};
  hive::app app{"shapes", {.slots = 100}};

  const square_actor worker = system.spawn(squarer);
  app.on(square, hive::to_actor(system, square, worker));
  return app.work();
}
