#include <utility>

#include "client/calls/single_call.hpp"
#include "client/client.hpp"

namespace hive {
namespace {

constexpr auto its_webhook = [](auto& response) { return std::move(*response.mutable_webhook()); };

}  // namespace

async_client::future<v1::Webhook> async_client::set_webhook(v1::Webhook webhook) {
  v1::SetWebhookRequest request;
  *request.mutable_webhook() = std::move(webhook);
  return ask_for(*channel_, std::move(request), its_webhook);
}
async_client::future<v1::Webhook> async_client::pause_webhook(std::string name, std::string message) {
  v1::PauseWebhookRequest request;
  request.set_name(std::move(name));
  request.set_message(std::move(message));
  return ask_for(*channel_, std::move(request), its_webhook);
}
async_client::future<v1::Webhook> async_client::resume_webhook(std::string name, std::optional<event_seq> after) {
  v1::ResumeWebhookRequest request;
  request.set_name(std::move(name));
  if (after) request.set_after_seq(after->value);
  return ask_for(*channel_, std::move(request), its_webhook);
}
async_client::future<v1::Webhook> async_client::delete_webhook(std::string name) {
  v1::DeleteWebhookRequest request;
  request.set_name(std::move(name));
  return ask_for(*channel_, std::move(request), its_webhook);
}
async_client::future<v1::WebhookPost> async_client::test_webhook(std::string name) {
  v1::TestWebhookRequest request;
  request.set_name(std::move(name));
  return ask_for(*channel_, std::move(request), [](auto& response) { return std::move(*response.mutable_post()); });
}
async_client::future<v1::ListWebhooksResponse> async_client::list_webhooks(std::string name) {
  v1::ListWebhooksRequest request;
  request.set_name(std::move(name));
  return ask(*channel_, std::move(request));
}

result<v1::Webhook> client::set_webhook(v1::Webhook webhook) { return async().set_webhook(std::move(webhook)).get(); }
result<v1::Webhook> client::pause_webhook(std::string name, std::string message) {
  return async().pause_webhook(std::move(name), std::move(message)).get();
}
result<v1::Webhook> client::resume_webhook(std::string name, std::optional<event_seq> after) {
  return async().resume_webhook(std::move(name), after).get();
}
result<v1::Webhook> client::delete_webhook(std::string name) { return async().delete_webhook(std::move(name)).get(); }
result<v1::WebhookPost> client::test_webhook(std::string name) { return async().test_webhook(std::move(name)).get(); }
result<v1::ListWebhooksResponse> client::list_webhooks(std::string name) {
  return async().list_webhooks(std::move(name)).get();
}

}  // namespace hive
