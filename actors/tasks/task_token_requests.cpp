// The task_manager signs the tokens with which browsers follow one task. The HTTP API verifies them.
#include <algorithm>
#include <cstdint>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "actors/front/basp_bridge.hpp"
#include "actors/tasks/task_manager.hpp"
#include "core/queries/stream_places.hpp"
#include "core/records/signing_key_row.hpp"
#include "core/validation/text_rules.hpp"
#include "wire/gate/access/task_token.hpp"

namespace hive {
namespace {

constexpr std::int64_t task_token_default_ms = 900'000;
constexpr std::int64_t task_token_ms_max = 3'600'000;

/// The credentials that the token must not outlast. Only the HTTP API, of this node or another, speaks for others.
result<v1::TaskTokenCreator> find_token_creator(const caf::strong_actor_ptr& sender, const service_context& context,
                                                const v1::CreateTaskTokenRequest& request) {
  const error unknown{errc::permission_denied, "the sender of this request is unknown", {}};
  if (!sender) return unknown;
  if (sender->node() == sender->home_system->node()) return request.token_creator();
  const auto who = context.processes->find(wire_id_of(*sender->home_system, sender->node()));
  if (!who) return unknown;
  if (who->roles.has_any_of(role::node) && request.has_token_creator()) return request.token_creator();
  v1::TaskTokenCreator creator;
  const bool has_certificate = !who->cluster.empty();
  if (has_certificate) creator.set_expires_unix_ms(who->valid_until_unix_s * 1'000);
  return creator;
}

result<v1::TaskTokenContent> make_token_content(const core::table_reader& tables,
                                                const v1::CreateTaskTokenRequest& request,
                                                const v1::TaskTokenCreator& creator, std::int64_t now_unix_ms) {
  if (request.task_id() == 0) return core::invalid("task_id", "must be set");
  if (request.lifetime_ms() < 0 || request.lifetime_ms() > task_token_ms_max)
    return core::out_of_range("lifetime_ms", request.lifetime_ms(), 0, task_token_ms_max);
  const auto status = core::read_visible_status(tables, request.task_id());
  if (!status) return status.failure();
  std::int64_t expires = now_unix_ms + (request.lifetime_ms() > 0 ? request.lifetime_ms() : task_token_default_ms);
  if (creator.expires_unix_ms() != 0) expires = std::min(expires, creator.expires_unix_ms());
  v1::TaskTokenContent content;
  content.set_task_id(request.task_id());
  content.set_task_created_unix_ms(status->created_unix_ms());
  content.set_expires_unix_ms(expires);
  content.set_creator_secret_hash(creator.secret_hash());
  return content;
}

v1::CreateTaskTokenResponse signed_token(std::string_view key, const v1::TaskTokenContent& content) {
  v1::CreateTaskTokenResponse response;
  response.set_token(gate::sign_task_token(key, content.SerializeAsString()));
  response.set_expires_unix_ms(content.expires_unix_ms());
  return response;
}

/// Reads the key back, because another request may have stored its own first. Runs in the ledger.
caf::message sign_with_stored_key(const service_context& context, const v1::TaskTokenContent& content) {
  error failure{errc::unavailable, "the key for task tokens is not stored yet", {}};
  try {
    const auto tables = context.store->read();
    if (const auto key = core::read_signing_key(*tables)) return caf::make_message(signed_token(*key, content));
  } catch (const core::table_error& problem) {
    failure = {problem.code(), problem.what(), {}};
  }
  return caf::make_message(make_error(failure));
}

}  // namespace

caf::result<v1::CreateTaskTokenResponse> task_manager_state::serve(v1::CreateTaskTokenRequest& request) {
  const auto creator = find_token_creator(self->current_sender(), *context, request);
  if (!creator) return refuse(*context, name, creator.failure());
  const auto tables = context->store->read();
  auto content = make_token_content(*tables, request, *creator, context->now_unix_ms());
  if (!content) return refuse(*context, name, content.failure());
  if (const auto key = core::read_signing_key(*tables)) return signed_token(*key, *content);

  auto key = gate::make_signing_key(core::signing_key_bytes);
  if (!key) return refuse(*context, name, key.failure());
  auto change = change_asked_by({});
  change->commands.front().mutable_set_signing_key()->set_key(std::move(*key));
  if (auto admitted = admit(*context, *change, request.ByteSizeLong()); !admitted)
    return refuse(*context, name, admitted.failure());
  change->respond = [context = context, content = std::move(*content)](std::vector<v1::Outcome>&& outcomes) {
    const v1::Status& status = outcomes.front().status();
    return is_ok(status) ? sign_with_stored_key(*context, content) : caf::make_message(make_error(to_error(status)));
  };
  return delegate_to<v1::CreateTaskTokenResponse>(self, writer, std::move(change));
}

}  // namespace hive
