#include "apps/hived/senders.hpp"

#include <chrono>
#include <utility>

#include <spdlog/spdlog.h>

#include "apps/hived/outgoing/sender.hpp"
#include "apps/hived/outgoing/trust.hpp"
#include "base/environment.hpp"
#include "config/logging.hpp"
#include "config/repeated_line.hpp"

namespace hive::apps {
namespace {

outgoing::text_pairs variable_pairs(const char* name) {
  auto pairs = outgoing::parse_otel_pairs(variable_text(name));
  if (pairs) return *std::move(pairs);
  // Without the value, which usually holds a secret.
  config::logger("node")->warn("a tracing variable is ignored name={}: it must have the form key=value,key=value",
                               name);
  return {};
}

void describe_tracing(outgoing::sender_options& options, metrics::node_probe& probe) {
  options.traces_headers = variable_pairs("OTEL_EXPORTER_OTLP_TRACES_HEADERS");
  if (options.traces_headers.empty()) options.traces_headers = variable_pairs("OTEL_EXPORTER_OTLP_HEADERS");
  options.traces_resource = variable_pairs("OTEL_RESOURCE_ATTRIBUTES");
  if (const std::string service{variable_text("OTEL_SERVICE_NAME")}; !service.empty())
    options.traces_resource.emplace_back("service.name", service);
  options.on_dropped = [&probe, line = config::repeated_line{}, unlogged = std::size_t{0}](
                           std::size_t count, const std::string& why) mutable {
    probe.spans_dropped(count);
    unlogged += count;
    if (line.allows(why, std::chrono::steady_clock::now()))
      config::logger("node")->warn("spans were dropped count={}: {}", std::exchange(unlogged, 0), why);
  };
  options.on_traces_failed = [line = config::repeated_line{}](const std::string& why) mutable {
    // libcurl's reasons include a duration, so each one would count as new.
    if (line.allows("failed", std::chrono::steady_clock::now()))
      config::logger("node")->warn("the trace collector is failing: {}; the spans will be sent again", why);
  };
}

}  // namespace

result<std::shared_ptr<poster>> make_poster(const config::node_config& settings, const std::string& version,
                                            metrics::node_probe& probe) {
  const auto for_webhooks = outgoing::read_trusted_certificates(settings.webhooks.ca_file, "webhooks.ca_file");
  if (!for_webhooks) return for_webhooks.failure();
  const auto for_traces = outgoing::read_trusted_certificates(settings.tracing.ca_file, "tracing.ca_file");
  if (!for_traces) return for_traces.failure();
  outgoing::sender_options options;
  options.version = version;
  options.may_webhooks_be_private = settings.webhooks.allow_private_addresses;
  options.webhooks_route = {*for_webhooks, settings.webhooks.proxy};
  options.traces_url = settings.tracing.endpoint;
  options.traces_route = {*for_traces, settings.tracing.proxy};
  if (!options.traces_url.empty()) describe_tracing(options, probe);
  return std::shared_ptr<poster>(std::make_shared<outgoing::sender>(options));
}

}  // namespace hive::apps
