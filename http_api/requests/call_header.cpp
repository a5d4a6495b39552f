#include "http_api/requests/call_header.hpp"

#include <algorithm>
#include <cctype>
#include <cstdint>
#include <string>
#include <string_view>
#include <utility>

#include "base/call_id.hpp"
#include "base/fnv.hpp"
#include "client/calls/call_identity.hpp"
#include "client/calls/request_caller.hpp"

namespace hive::gateway {
namespace {

bool is_call_id(std::string_view id) {
  const auto is_allowed = [](unsigned char byte) { return std::isalnum(byte) != 0 || byte == '-' || byte == '_'; };
  return id.size() >= call_id_bytes_min && id.size() <= call_id_bytes_max && std::ranges::all_of(id, is_allowed);
}

/// FNV-1a, because all members must agree on it, whatever their version. Leaves out the timeout, which a client may
/// shorten from try to try. Never 0.
std::uint64_t hash_of_request(const api_call& call) {
  std::uint64_t hash = fnv1a_basis;
  const auto add = [&hash](std::string_view text) { hash = (fnv1a(text, hash) ^ text.size()) * fnv1a_prime; };
  add(call.request.method);
  add(call.request.path);
  for (const auto& [name, value] : call.query) {
    add(name);
    add(value);
  }
  add(call.request.body);
  return hash | 1U;
}

}  // namespace

result<v1::CallIdentity> read_call_identity(const schema::operation& what, const api_call& call) {
  v1::CallIdentity identity;
  const std::string_view id = call.request.header(call_id_header);
  if (id.empty() || !takes_call_identity(*what.request)) return identity;
  if (!is_call_id(id)) {
    return error{errc::invalid_argument,
                 "must be a random id of " + std::to_string(call_id_bytes_min) + " to " +
                     std::to_string(call_id_bytes_max) + " letters, digits, '-' and '_', such as a UUID",
                 call_id_header};
  }
  identity.set_id(std::string{id});
  identity.set_request_hash(hash_of_request(call));
  return identity;
}

void refuse_every_try(channel& leader, const schema::operation& what, const api_call& call, const error& refusal) {
  auto identity = read_call_identity(what, call);
  if (!identity || identity->id().empty()) return refuse(call.exchange, refusal);
  v1::CloseCallRequest closing;
  *closing.mutable_call() = std::move(*identity);
  *closing.mutable_refusal() = to_status(refusal);
  set_request_caller(closing, scoped_caller(call.who));
  leader.start(
      std::move(closing), repeat::always,
      [exchange = call.exchange, refusal](const result<v1::CloseCallResponse>& closed) {
        refuse(exchange, channel::after_closing(refusal, closed));
      },
      call.timeout);
}

}  // namespace hive::gateway
