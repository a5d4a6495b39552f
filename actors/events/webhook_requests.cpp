#include "actors/events/webhook_requests.hpp"

#include <string>
#include <utility>
#include <vector>

#include "actors/front/ledger_facade.hpp"
#include "core/queries/queries.hpp"
#include "wire/gate/access/access_token.hpp"

namespace hive {
namespace {

/// One command, filled by `fill`; the answer has the webhook as it left it.
template <class Response, class Request, class Fill>
caf::result<Response> change_webhook(event_bus_state& state, const Request& request, bool shows_secret,
                                     const Fill& fill) {
  auto change = change_asked_by({state.self, *state.context, request});
  fill(change->commands.front());
  if (auto admitted = admit(*state.context, *change, request.ByteSizeLong()); !admitted)
    return refuse(*state.context, state.name, admitted.failure());
  change->respond = [shows_secret](std::vector<v1::Outcome>&& outcomes) {
    v1::Outcome& outcome = outcomes.front();
    if (!is_ok(outcome.status())) return caf::make_message(make_error(to_error(outcome.status())));
    Response response;
    response.mutable_webhook()->Swap(outcome.mutable_webhook());
    if (!shows_secret) response.mutable_webhook()->clear_secret();
    return caf::make_message(std::move(response));
  };
  return delegate_to<Response>(state.self, state.writer, std::move(change));
}

bool is_known(const event_bus_state& state, const std::string& name) {
  v1::ListWebhooksRequest query;
  query.set_name(name);
  return !name.empty() && core::list_webhooks(*state.context->store->read(), query).has_value();
}

}  // namespace

caf::result<v1::SetWebhookResponse> set_webhook(event_bus_state& state, v1::SetWebhookRequest& request) {
  v1::Webhook& webhook = *request.mutable_webhook();
  if (webhook.secret().empty() && !is_known(state, webhook.name())) {
    auto secret = gate::make_webhook_secret();
    if (!secret) return refuse(*state.context, state.name, secret.failure());
    webhook.set_secret(*std::move(secret));
  }
  return change_webhook<v1::SetWebhookResponse>(
      state, request, true, [&](v1::Command& command) { *command.mutable_set_webhook()->mutable_webhook() = webhook; });
}

caf::result<v1::PauseWebhookResponse> pause_webhook(event_bus_state& state, const v1::PauseWebhookRequest& request) {
  return change_webhook<v1::PauseWebhookResponse>(state, request, false, [&](v1::Command& command) {
    command.mutable_pause_webhook()->set_name(request.name());
    command.mutable_pause_webhook()->set_is_paused(true);
    command.mutable_pause_webhook()->set_message(request.message());
  });
}

caf::result<v1::ResumeWebhookResponse> resume_webhook(event_bus_state& state, const v1::ResumeWebhookRequest& request) {
  return change_webhook<v1::ResumeWebhookResponse>(state, request, false, [&](v1::Command& command) {
    command.mutable_pause_webhook()->set_name(request.name());
    if (request.has_after_seq()) command.mutable_pause_webhook()->set_after_seq(request.after_seq());
  });
}

caf::result<v1::DeleteWebhookResponse> delete_webhook(event_bus_state& state, const v1::DeleteWebhookRequest& request) {
  return change_webhook<v1::DeleteWebhookResponse>(
      state, request, false, [&](v1::Command& command) { command.mutable_delete_webhook()->set_name(request.name()); });
}

caf::result<v1::TestWebhookResponse> test_webhook(event_bus_state& state, const v1::TestWebhookRequest&) {
  return refuse(*state.context, state.name, {errc::failed_precondition, "this node cannot send webhooks", {}});
}

caf::result<v1::ListWebhooksResponse> show_webhooks(event_bus_state& state, const v1::ListWebhooksRequest& request) {
  return state.reads.answer(state, request, &core::list_webhooks);
}

}  // namespace hive
