#pragma once

#include <google/protobuf/message.h>
#include <caf/actor_control_block.hpp>

#include "actors/context/service_context.hpp"
#include "base/result.hpp"

namespace hive {

/// Makes the request's `caller` trustworthy, and refuses what a caller with a scope may not ask. Only the HTTP API and
/// other nodes may name a caller. Any other sender gets the one of its certificate, or none.
result<void> settle_caller(const service_context& context, const caf::strong_actor_ptr& sender,
                           google::protobuf::Message& request);

/// The same, at almost no cost on a node where nobody has a scope. Every request passes here before its handler.
template <class Request>
result<void> check_caller(const service_context& context, const caf::strong_actor_ptr& sender, Request& request) {
  bool has_caller = false;
  if constexpr (requires { request.has_caller(); }) has_caller = request.has_caller();
  if (!has_caller && !context.processes->has_met_scope()) return {};
  return settle_caller(context, sender, request);
}

}  // namespace hive
