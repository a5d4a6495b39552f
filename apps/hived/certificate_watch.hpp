#pragma once

#include <cstdint>
#include <optional>

#include "actors/context/service_context.hpp"
#include "apps/hived/listener.hpp"
#include "base/periodic.hpp"

namespace hive::apps {

/// Keeps service_context::certificate_expiry_unix_s up to date, and warns once a day when that time is near. The
/// listener must use TLS. Both arguments outlive this object.
class certificate_watch {
 public:
  certificate_watch(const listener& clients, service_context& context);

 private:
  void look(std::int64_t expiry_unix_s);

  service_context& context_;
  std::optional<std::int64_t> last_days_left_;
  periodic thread_;  // last, because it uses the other members
};

}  // namespace hive::apps
