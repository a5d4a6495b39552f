#pragma once

#include "hive/v1/call.pb.h"
#include "http_api/requests/api.hpp"

namespace hive::gateway {

/// The identity that the header Hive-Call-Id gives to a request, without its time. Has no id if the header is absent
/// or the operation does not take it. invalid_argument for a malformed id.
result<v1::CallIdentity> read_call_identity(const schema::operation& what, const api_call& call);

/// Answers with a refusal that the API has found itself, but that depends on the cluster's state. If the request has a
/// call id, the leader first records the refusal, so that no other try succeeds later.
void refuse_every_try(channel& leader, const schema::operation& what, const api_call& call, const error& refusal);

}  // namespace hive::gateway
