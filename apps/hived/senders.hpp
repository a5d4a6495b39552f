#pragma once

#include <memory>
#include <string>

#include "actors/context/poster.hpp"
#include "base/result.hpp"
#include "config/config.hpp"
#include "metrics/node_probe.hpp"

namespace hive::apps {

/// Builds the sender of webhooks and traces from the settings and the OTEL_ environment variables. The probe must
/// outlive it. invalid_argument if a CA file is unusable.
result<std::shared_ptr<poster>> make_poster(const config::node_config& settings, const std::string& version,
                                            metrics::node_probe& probe);

}  // namespace hive::apps
