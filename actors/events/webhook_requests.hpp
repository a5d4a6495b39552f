#pragma once

#include <caf/result.hpp>

#include "actors/events/event_bus.hpp"

/// What event_bus does with requests about webhooks.
namespace hive {

caf::result<v1::SetWebhookResponse> set_webhook(event_bus_state& state, v1::SetWebhookRequest& request);
caf::result<v1::PauseWebhookResponse> pause_webhook(event_bus_state& state, const v1::PauseWebhookRequest& request);
caf::result<v1::ResumeWebhookResponse> resume_webhook(event_bus_state& state, const v1::ResumeWebhookRequest& request);
caf::result<v1::DeleteWebhookResponse> delete_webhook(event_bus_state& state, const v1::DeleteWebhookRequest& request);
caf::result<v1::TestWebhookResponse> test_webhook(event_bus_state& state, const v1::TestWebhookRequest& request);
caf::result<v1::ListWebhooksResponse> show_webhooks(event_bus_state& state, const v1::ListWebhooksRequest& request);

}  // namespace hive
