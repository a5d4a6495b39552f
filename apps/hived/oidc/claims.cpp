#include "apps/hived/oidc/claims.hpp"

#include <algorithm>
#include <cstddef>
#include <functional>
#include <iterator>
#include <optional>
#include <set>
#include <sstream>
#include <string>
#include <string_view>
#include <vector>

#include <fmt/format.h>

#include "apps/hived/oidc/signatures.hpp"
#include "base/hex_text.hpp"
#include "base/sha256.hpp"
#include "base/text.hpp"

namespace hive::oidc {
namespace {

using gateway::jwt_refusal;
using nlohmann::json;

/// The node cuts a caller's name at 128 bytes, including the "oidc " before it.
constexpr std::size_t caller_name_bytes_max = 123;
constexpr std::size_t name_hash_digits = 40;
/// The rules accept no longer approver, so a longer claim could never match one.
constexpr std::size_t approver_bytes_max = 256;
constexpr std::size_t approver_values_max = 2'000;

/// Leaves only printable ASCII, and keeps the space and '#' free as separators.
std::string escaped(std::string_view text) {
  std::string plain;
  for (const char letter : text) {
    const auto byte = static_cast<unsigned char>(letter);
    const bool is_plain = byte > ' ' && byte <= '~' && byte != '%' && byte != '#';
    plain += is_plain ? std::string(1, letter) : fmt::format("%{:02X}", byte);
  }
  return plain;
}

/// "company:00u1ab". Two subjects never share a name. An approver may leave out the "oidc " before it, so it has a ':',
/// which the name of no token, certificate or user has.
std::string subject_name(const issuer& from, const std::string& subject) {
  std::string name = from.name + ":" + escaped(subject);
  if (name.size() <= caller_name_bytes_max) return name;
  return name.substr(0, caller_name_bytes_max - 1 - name_hash_digits) + "#" +
         to_hex(sha256_bytes(name)).substr(0, name_hash_digits);
}

/// "company:00u1ab (alice@example.org)". The shown name gets only the room that is left, so it never changes the first
/// word, which is all that schema::owner_name() keeps.
std::string with_shown_name(const std::string& name, const std::string& shown_name) {
  const std::size_t used = name.size() + std::string_view{" ()"}.size();
  if (shown_name.empty() || used >= caller_name_bytes_max) return name;
  return name + " (" + escaped(shown_name).substr(0, caller_name_bytes_max - used) + ")";
}

/// A claim in seconds since 1970, as milliseconds. Nothing if it is missing or not a number.
std::optional<std::int64_t> time_claim(const json& claims, const std::string& name) {
  constexpr double seconds_max = 1e15;
  const auto found = claims.find(name);
  if (found == claims.end() || !found->is_number()) return std::nullopt;
  return static_cast<std::int64_t>(std::clamp(found->get<double>(), 0.0, seconds_max) * 1'000);
}

/// Whether the claim at `path`, or an item of it if it is a list, passes the test.
template <class Test>
bool has_claim(const json& claims, const std::vector<std::string>& path, const Test& test) {
  const json* claim = &claims;
  for (const std::string& name : path) {
    const auto found = claim->find(name);
    if (found == claim->end()) return false;
    claim = &*found;
  }
  return claim->is_array() ? std::any_of(claim->begin(), claim->end(), test) : test(*claim);
}

bool matches(const json& claim, const json& wanted) {
  if (!wanted.is_string() || !claim.is_string()) return claim == wanted;
  const std::string_view pattern = wanted.get_ref<const std::string&>();
  const std::string_view text = claim.get_ref<const std::string&>();
  return pattern.ends_with('*') ? text.starts_with(pattern.substr(0, pattern.size() - 1)) : text == pattern;
}

/// The scopes in `scope` and `scp`. Each claim is a list, or one string with spaces between the scopes.
std::vector<json> oauth_scopes_of(const json& claims) {
  std::vector<json> scopes;
  for (const std::string name : {"scope", "scp"}) {
    const auto claim = claims.find(name);
    if (claim != claims.end() && claim->is_array())
      std::copy_if(claim->begin(), claim->end(), std::back_inserter(scopes), std::mem_fn(&json::is_string));
    std::istringstream words{text_member(claims, name)};
    for (std::string word; std::getline(words, word, ' ');) {
      if (!word.empty()) scopes.emplace_back(word);
    }
  }
  return scopes;
}

bool applies(const rule& one, const json& claims, const std::vector<json>& oauth_scopes) {
  return std::ranges::all_of(one.conditions, [&](const claim_condition& condition) {
    const auto is_wanted = [&condition](const json& claim) {
      return std::ranges::any_of(condition.values, [&claim](const json& wanted) { return matches(claim, wanted); });
    };
    return condition.path.empty() ? std::ranges::any_of(oauth_scopes, is_wanted)
                                  : has_claim(claims, condition.path, is_wanted);
  });
}

/// The approvers that name the token's holder. Neither the issuer's name has a ':' nor a claim's name a '=', so each
/// can be read in only one way.
std::set<std::string> approver_names(const issuer& from, const json& claims) {
  std::set<std::string> names;
  for (const auto& path : from.approver_claims) {
    const std::string prefix = "claim " + from.name + ":" + join(path, ".") + "=";
    has_claim(claims, path, [&](const json& value) {
      if (!value.is_string()) return false;
      const auto& text = value.get_ref<const std::string&>();
      if (!text.empty() && prefix.size() + text.size() <= approver_bytes_max) names.insert(prefix + text);
      return names.size() > approver_values_max;
    });
  }
  return names;
}

/// A pattern has its only '*' at the end, so it matches another pattern's text exactly if it matches all its values.
bool implies(const claim_condition& narrow, const claim_condition& wide) {
  return narrow.path == wide.path && std::ranges::all_of(narrow.values, [&wide](const json& value) {
           return std::ranges::any_of(wide.values, [&value](const json& wanted) { return matches(value, wanted); });
         });
}

}  // namespace

bool shadows(const rule& earlier, const rule& later) {
  claim_condition has_subject{{"sub"}, {}};  // every accepted token meets it
  has_subject.values.emplace_back("*");
  return std::ranges::all_of(earlier.conditions, [&](const claim_condition& wide) {
    return implies(has_subject, wide) ||
           std::ranges::any_of(later.conditions, [&wide](const auto& narrow) { return implies(narrow, wide); });
  });
}

result<gateway::jwt_grant> grant_for(const issuer& from, const json& claims, std::int64_t now_unix_ms,
                                     std::int64_t clock_skew_ms) {
  const auto is_ours = [&from](const json& audience) {
    return audience.is_string() && std::find(from.audiences.begin(), from.audiences.end(),
                                             audience.get_ref<const std::string&>()) != from.audiences.end();
  };
  if (!has_claim(claims, {from.audience_claim}, is_ours))
    return jwt_refusal("has no audience (" + from.audience_claim + ") that is configured for the issuer " + from.name);
  const auto expires = time_claim(claims, "exp");
  if (!expires) return jwt_refusal("has no expiry (exp)");
  if (now_unix_ms >= *expires) return jwt_refusal("has expired");  // the SDKs recognize this text
  for (const std::string name : {"nbf", "iat"}) {
    if (!claims.contains(name)) continue;
    const auto begins = time_claim(claims, name);
    if (!begins) return jwt_refusal("is malformed: " + name + " must be a number");
    if (*begins > now_unix_ms + clock_skew_ms)
      return jwt_refusal("is not valid yet (" + name + "); check the clocks, or raise oidc.clock_skew_ms");
  }
  const std::string subject = text_member(claims, "sub");
  if (subject.empty()) return jwt_refusal("has no subject (sub)");
  gateway::jwt_grant grant;
  grant.expires_unix_ms = *expires;
  grant.who.is_jwt = true;
  const std::string holder = subject_name(from, subject);
  grant.who.name = with_shown_name(holder, from.name_claim.empty() ? "" : text_member(claims, from.name_claim));
  const std::vector<json> oauth_scopes = oauth_scopes_of(claims);
  const auto found = std::find_if(from.rules.begin(), from.rules.end(),
                                  [&](const rule& one) { return applies(one, claims, oauth_scopes); });
  if (found == from.rules.end())
    return jwt_refusal("is valid, but no rule in oidc.issuers_file gives a role to " + grant.who.subject());
  grant.who.roles = found->granted;
  grant.who.task_types = found->task_types;
  grant.who.queues = found->queues;
  const std::set<std::string> approvers = approver_names(from, claims);
  if (approvers.size() > approver_values_max)
    return jwt_refusal("has more than " + std::to_string(approver_values_max) +
                       " values in the approver_claims of the issuer " + from.name + "; have the provider send fewer");
  grant.who.claims.assign(approvers.begin(), approvers.end());
  grant.who.claims.insert(grant.who.claims.end(), {holder, "oidc " + holder});
  return grant;
}

}  // namespace hive::oidc
