#pragma once

#include <cstdint>

#include <nlohmann/json.hpp>

#include "apps/hived/oidc/issuers_file.hpp"
#include "base/result.hpp"
#include "http_api/jwt_verifier.hpp"

namespace hive::oidc {

/// What the claims of a token grant, whose issuer and signature have been checked. The grant's `key` is left empty.
/// permission_denied for a wrong audience or time, without a subject, if no rule matches, or if the approver claims
/// have too many values.
result<gateway::jwt_grant> grant_for(const issuer& from, const nlohmann::json& claims, std::int64_t now_unix_ms,
                                     std::int64_t clock_skew_ms);

/// Whether the conditions alone show that `earlier` matches every token that `later` matches.
bool shadows(const rule& earlier, const rule& later);

}  // namespace hive::oidc
