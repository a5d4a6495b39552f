#include <algorithm>
#include <vector>

#include "base/nearest_name.hpp"
#include "core/queries/queries.hpp"
#include "core/queries/webhook_views.hpp"
#include "core/records/record_reader.hpp"
#include "core/validation/text_rules.hpp"
#include "hive/v1/schema_constants.hpp"

namespace hive::core {
namespace {

/// Empty if the name or pattern matches a built-in event, or is plainly a user's own.
std::string warning_about(std::string_view pattern) {
  constexpr std::size_t slips_max = 2;
  const bool is_prefix = pattern.ends_with('*');
  const std::string_view text = pattern.substr(0, pattern.size() - (is_prefix ? 1 : 0));
  const std::string_view entity = text.substr(0, text.find('.'));
  std::vector<std::string> candidates;
  bool resembles = false;
  for (const std::string_view name : built_in_event_names) {
    if (is_prefix ? name.starts_with(text) : name == text) return {};
    const std::string_view own_entity = name.substr(0, name.find('.'));
    candidates.push_back(is_prefix ? std::string{own_entity} + ".*" : std::string{name});
    resembles =
        resembles || entity == own_entity || edit_distance(pattern, candidates.back()) <= (is_prefix ? 1 : slips_max);
  }
  if (!resembles) return {};
  return "no built-in event matches " + in_quotes(pattern) + did_you_mean(pattern, candidates);
}

}  // namespace

void mask_url(v1::Webhook& webhook) {
  const std::string& url = webhook.url();
  const std::size_t path = url.find_first_of("/?#", url.find("//") + 2);
  if (path == std::string::npos || url.substr(path) == "/") return;
  webhook.set_url(url.substr(0, path) + "/***");
  webhook.set_is_url_masked(true);
}

void add_filter_warnings(v1::Webhook& webhook) {
  // Each name is compared with every built-in one, on the writer's thread too.
  constexpr int names_checked_max = 32;
  for (int i = 0; i < std::min(webhook.filter().names_size(), names_checked_max); ++i) {
    const std::string& name = webhook.filter().names(i);
    if (std::string warning = warning_about(name); !warning.empty()) webhook.add_warnings(std::move(warning));
  }
}

std::string webhook_state(const v1::Webhook& webhook) {
  if (webhook.is_paused()) return "paused";
  return webhook.failures() == 0 ? "active" : "failing";
}

void add_webhooks(const table_reader& tables, v1::StatusResponse& status) {
  scan_records<v1::Webhook>(tables, table::webhook, [&](const v1::Webhook& webhook) {
    v1::WebhookSummary& summary = *status.add_webhooks();
    summary.set_name(webhook.name());
    summary.set_state(webhook_state(webhook));
    summary.set_failing_since_unix_ms(webhook.failing_since_unix_ms());
    summary.set_events_delivered(webhook.events_delivered());
    summary.set_events_given_up(webhook.events_given_up());
  });
}

result<v1::ListWebhooksResponse> list_webhooks(const table_reader& tables, const v1::ListWebhooksRequest& request) {
  v1::ListWebhooksResponse response;
  tables.scan(table::webhook, request.name(), [&](std::string_view name, std::string_view value) {
    if (!request.name().empty() && name != request.name()) return false;
    v1::Webhook& webhook = *response.add_webhooks();
    parse_row(table::webhook, value, webhook);
    webhook.clear_secret();
    if (request.mask_urls()) mask_url(webhook);
    add_filter_warnings(webhook);
    return true;
  });
  if (response.webhooks().empty() && !request.name().empty())
    return error{errc::not_found, "there is no webhook " + in_quotes(request.name()), "name"};
  return response;
}

}  // namespace hive::core
