#pragma once

#include <cstdint>
#include <string>
#include <vector>

#include "base/text.hpp"
#include "hive/v1/worker.pb.h"

namespace hive::hivectl {

/// Says whether the worker is blocked, and counts its hung handlers. Empty for a healthy worker.
inline std::string trouble_text(const v1::Worker& worker) {
  std::vector<std::string> parts;
  if (worker.is_blocked()) parts.emplace_back("blocked");
  if (!worker.hung().empty()) parts.push_back(plural(static_cast<std::uint64_t>(worker.hung_size()), "hung slot"));
  if (const int others = worker.hung_handlers_size() - worker.hung_size(); others > 0)
    parts.push_back(plural(static_cast<std::uint64_t>(others), "hung handler") + " without a slot");
  return join(parts, ", ");
}

}  // namespace hive::hivectl
