#include "http_api/authenticator.hpp"

#include "http_api/requests/problem.hpp"
#include "wire/gate/access/access_token.hpp"
#include "wire/schema/access.hpp"

namespace hive::gateway {
namespace {

bool is_jwt(std::string_view token) { return token.find('.') != std::string_view::npos; }

admitted_caller admitted_until(const gate::identity& who, std::int64_t expires_unix_ms) {
  return {who, {}, expires_unix_ms, false};
}

}  // namespace

result<std::string> bearer_token(const http::request& request) {
  const std::size_t count = request.count_headers("Authorization");
  if (count == 0) return std::string{};
  constexpr std::string_view scheme = "Bearer ";
  const auto shown = request.header("Authorization");
  const auto token_at = shown.find_first_not_of(' ', scheme.size());
  if (count == 1 && http::equals_in_any_case(shown.substr(0, scheme.size()), scheme) &&
      token_at != std::string_view::npos)
    return std::string(shown.substr(token_at));
  return error{errc::permission_denied, "must be given once, as Bearer TOKEN", "Authorization"};
}

void refuse_caller(const http::exchange_ptr& exchange, const error& failure) {
  const bool is_stranger = failure.code == errc::permission_denied || failure.code == errc::not_found;
  exchange->answer(is_stranger ? stranger_answer({errc::permission_denied, failure.message, failure.field})
                               : problem_answer(failure));
}

authenticator::authenticator(const gateway_options& options, timer_queue& timers)
    : options_(options), watch_(std::make_shared<token_watch>(options.tokens, timers)) {
  watch_->start();
}

result<admitted_caller> authenticator::admit(const http::request& request, const http::exchange_ptr& exchange) const {
  const auto certificate = exchange->certificate();
  if (!certificate)
    return error{errc::permission_denied,
                 "your certificate was rejected: " + certificate.failure().message +
                     ". Get a new one with hivectl tls issue or hivectl tls rotate",
                 {}};
  const auto bearer = bearer_token(request);
  if (!bearer) return bearer.failure();
  if (*certificate) return admitted_until(**certificate, (*certificate)->valid_until_unix_s * 1'000);
  if (gate::is_access_token(*bearer)) return admit_api_token(*bearer, exchange);
  if (options_.jwts && is_jwt(*bearer)) return admit_jwt(*bearer, exchange);
  const auto user = admit_user(*bearer, exchange);
  if (!user) return user.failure();
  return admitted_until(*user, 0);
}

result<admitted_caller> authenticator::admit_api_token(const std::string& token,
                                                       const http::exchange_ptr& exchange) const {
  admitted_caller who;
  who.secret_hash = gate::hash_of_token(token);
  const auto found = options_.tokens.api_token(who.secret_hash);
  if (!found) return found.failure();
  watch_->add(who.secret_hash, exchange);
  who.name = found->name();
  who.roles = schema::role_of(found->role());
  who.is_token = true;
  who.task_types.assign(found->task_types().begin(), found->task_types().end());
  who.queues.assign(found->queues().begin(), found->queues().end());
  who.expires_unix_ms = found->expires_unix_ms();
  return who;
}

result<admitted_caller> authenticator::admit_jwt(const std::string& token, const http::exchange_ptr& exchange) const {
  const auto grant = options_.jwts->verify(token);
  if (!grant) return grant.failure();
  watch_->add(*grant, exchange);
  return admitted_until((*grant)->who, (*grant)->expires_unix_ms);
}

result<task_id> authenticator::admit_task_token(const std::string& token, const http::exchange_ptr& exchange) const {
  auto task = verify_task_token(options_.tokens, token);
  if (task) watch_->add(token_watch::task_token{token}, exchange);
  return task;
}

result<gate::identity> authenticator::admit_user(const std::string& shown, const http::exchange_ptr& exchange) const {
  if (!options_.trusts_local_users) {
    auto who = options_.access.admit_remote(shown);
    if (who || options_.tls) return who;
    return error{errc::permission_denied,
                 shown.empty() ? "authentication is required: send a token as Authorization: Bearer TOKEN"
                               : "this node does not know your token",
                 {}};
  }
  const auto owner = exchange->owner();
  const bool is_remote = !owner && !exchange->is_local();
  if (is_remote) return options_.access.admit_remote(shown);
  // A wrong token is refused even if the caller's user needs none.
  if (!shown.empty()) {
    if (auto known = options_.access.admit_remote(shown); !known) return known;
  }
  return options_.access.admit(owner, shown);
}

}  // namespace hive::gateway
