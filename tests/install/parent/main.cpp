// Uses hive's headers beside the parent's own, which have the same names.
#include <hive/caf.hpp>
#include <hive/caf_operations.hpp>
#include <hive/client/client.hpp>
#include <hive/client/worker.hpp>
#include <hive/hive.hpp>

#include <caf/actor_system_config.hpp>

#include <base/error.hpp>
#include <client/client.hpp>
#include <config/config.hpp>

static_assert(has_own_base_error_hpp && has_own_client_client_hpp && has_own_config_config_hpp);

#if __has_include(<base/duration.hpp>) || __has_include(<client/worker.hpp>)
#error "hive's folders are on the parent's include path"
#endif

int main() {
  const caf::actor_system_config actors;
  hive::worker nameless({});
  const auto started = nameless.start();
  return !started && started.failure().field == "name" ? 0 : 1;
}
