#pragma once

#include <string>
#include <vector>

#include <nlohmann/json.hpp>

#include "apps/hived/oidc/key_source.hpp"
#include "base/result.hpp"
#include "base/role.hpp"

namespace hive::oidc {

/// A condition on one claim: the claim, or an item of it if it is a list, must match one of the values.
struct claim_condition {
  std::vector<std::string> path;       // {"kubernetes.io", "namespace"}; empty: the token's OAuth scopes
  std::vector<nlohmann::json> values;  // booleans, integers and strings; a final '*' matches any rest
};

/// Grants a role, which a scope may limit, to the tokens that meet all conditions.
struct rule {
  std::vector<claim_condition> conditions;  // never empty
  role_set granted;
  std::vector<std::string> task_types;  // as in gate::identity
  std::vector<std::string> queues;
};

struct issuer {
  std::string name;  // an identity word, for the audit trail
  std::string url;   // the claim iss
  std::vector<std::string> audiences;
  std::string audience_claim{"aud"};
  std::vector<std::string> algorithms{"RS256"};
  std::string name_claim;                                 // shown after the subject; may be empty
  std::vector<std::vector<std::string>> approver_claims;  // the paths of the claims that may name approvers
  key_source keys;
  std::vector<rule> rules;  // the first match alone applies, with its role and its scope
};

/// Reads the file that oidc.issuers_file names. invalid_argument, with the file and line, for an unknown key or an
/// invalid value.
result<std::vector<issuer>> read_issuers_file(const std::string& path);

}  // namespace hive::oidc
