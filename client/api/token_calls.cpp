#include <utility>

#include "client/calls/single_call.hpp"
#include "client/client.hpp"

namespace hive {

async_client::future<v1::CreateTokenResponse> async_client::create_token(v1::CreateTokenRequest request) {
  return ask(*channel_, std::move(request));
}

async_client::future<v1::ListTokensResponse> async_client::list_tokens() {
  return ask(*channel_, v1::ListTokensRequest{});
}

async_client::future<v1::RevokeTokenResponse> async_client::revoke_token(std::string name) {
  v1::RevokeTokenRequest request;
  request.set_name(std::move(name));
  return ask(*channel_, std::move(request));
}

async_client::future<v1::CreateTaskTokenResponse> async_client::create_task_token(task_id id, milliseconds lifetime) {
  v1::CreateTaskTokenRequest request;
  request.set_task_id(id.value);
  request.set_lifetime_ms(lifetime.count());
  return ask(*channel_, std::move(request));
}

result<v1::CreateTokenResponse> client::create_token(v1::CreateTokenRequest request) {
  return async().create_token(std::move(request)).get();
}
result<v1::ListTokensResponse> client::list_tokens() { return async().list_tokens().get(); }
result<v1::RevokeTokenResponse> client::revoke_token(std::string name) {
  return async().revoke_token(std::move(name)).get();
}
result<v1::CreateTaskTokenResponse> client::create_task_token(task_id id, milliseconds lifetime) {
  return async().create_task_token(id, lifetime).get();
}

}  // namespace hive
