#include "apps/hived/oidc/verifier.hpp"

#include <algorithm>
#include <chrono>
#include <cstddef>
#include <cstdint>
#include <functional>
#include <map>
#include <string>
#include <string_view>
#include <unordered_map>
#include <utility>

#include "apps/hived/oidc/claims.hpp"
#include "apps/hived/oidc/issuers_file.hpp"
#include "apps/hived/oidc/key_cache.hpp"
#include "apps/hived/oidc/signatures.hpp"
#include "base/text.hpp"
#include "base/wall_clock.hpp"
#include "wire/gate/access/access_token.hpp"

namespace hive::oidc {
namespace {

constexpr std::size_t grants_max = 10'000;
/// Of the scopes and approver claims of all cached grants.
constexpr std::size_t grant_bytes_max = 64U << 20U;

std::size_t list_bytes(const gate::identity& who) {
  std::size_t bytes = 0;
  for (const auto* const list : {&who.task_types, &who.queues, &who.claims}) {
    for (const std::string& text : *list) bytes += sizeof(std::string) + text.size();
  }
  return bytes;
}

class issuers_verifier final : public gateway::jwt_verifier {
 public:
  explicit issuers_verifier(std::int64_t clock_skew_ms) : clock_skew_ms_(clock_skew_ms) {}

  void add(const issuer& one, key_cache::pauses between, key_set keys) {
    issuers_.emplace(one.url,
                     known_issuer{one, std::make_unique<key_cache>(one.name, one.keys, between, std::move(keys))});
  }

  result<gateway::jwt_grant_ptr> verify(std::string_view token) override {
    const std::string hash = gate::hash_of_token(token);
    if (const auto known = grants_.find(hash); known != grants_.end()) {
      if (known->second->check()) return known->second;
      grant_bytes_ -= list_bytes(known->second->who);
      grants_.erase(known);
    }
    auto grant = verify_anew(token);
    if (!grant) return grant;
    if (grants_.size() >= grants_max || grant_bytes_ >= grant_bytes_max) {
      grants_.clear();
      grant_bytes_ = 0;
    }
    grant_bytes_ += list_bytes((*grant)->who);
    grants_.emplace(hash, *grant);
    return grant;
  }

  void refresh_keys(std::string_view token, std::function<void(const result<void>&)> done) override {
    const auto parsed = parse_token(token);
    if (const known_issuer* const from = parsed ? issuer_of(*parsed) : nullptr)
      return from->keys->refresh(*parsed, std::move(done));
    if (done) done({});
  }

 private:
  struct known_issuer {
    issuer settings;
    std::unique_ptr<key_cache> keys;
  };

  [[nodiscard]] const known_issuer* issuer_of(const signed_token& token) const {
    const auto found = issuers_.find(text_member(token.claims, "iss"));
    return found == issuers_.end() ? nullptr : &found->second;
  }

  [[nodiscard]] result<gateway::jwt_grant_ptr> verify_anew(std::string_view text) const {
    const auto token = parse_token(text);
    if (!token) return token.failure();
    const known_issuer* const from = issuer_of(*token);
    if (from == nullptr) return gateway::jwt_refusal("has no issuer (iss) that is listed in oidc.issuers_file");
    const auto& algorithms = from->settings.algorithms;
    if (std::find(algorithms.begin(), algorithms.end(), token->algorithm) == algorithms.end())
      return gateway::jwt_refusal("must be signed with " + join(algorithms, " or "));
    const key_set keys = from->keys->select(*token);
    if (keys.empty())
      return gateway::jwt_refusal("is signed with no known key (kid) of the issuer " + from->settings.name,
                                  errc::not_found);
    const auto key =
        std::find_if(keys.begin(), keys.end(), [&token](const key_ptr& one) { return is_signed_by(*token, *one); });
    if (key == keys.end()) return gateway::jwt_refusal("has an invalid signature");
    auto grant = grant_for(from->settings, token->claims, wall_clock_ms(), clock_skew_ms_);
    if (!grant) return grant.failure();
    grant->key = *key;
    return std::make_shared<const gateway::jwt_grant>(std::move(*grant));
  }

  const std::int64_t clock_skew_ms_;
  std::map<std::string, known_issuer> issuers_;  // by URL
  /// By the token's hash. A signature costs the HTTP thread up to a millisecond, so each is checked once.
  std::unordered_map<std::string, gateway::jwt_grant_ptr> grants_;
  std::size_t grant_bytes_ = 0;
};

/// A mistake in a file of keys stops the start. Keys from a URL arrive later.
result<key_set> read_first_keys(const issuer& one) {
  if (one.keys.file.empty()) return key_set{};
  const auto text = read_small_file(one.keys.file);
  auto keys = text ? parse_key_set(*text, {}) : result<key_set>(text.failure());
  if (keys && !keys->empty()) return keys;
  const std::string why = keys ? "it has no usable key; hive needs an RSA key of at least 2048 bits or an EC key, "
                                 "whose \"use\" is \"sig\" or absent"
                               : keys.failure().message;
  return error{errc::invalid_argument, "keys_file of the issuer " + one.name + ": " + why, "oidc.issuers_file"};
}

}  // namespace

result<std::shared_ptr<gateway::jwt_verifier>> open_verifier(const config::node_config& settings) {
  if (settings.oidc.issuers_file.empty()) return std::shared_ptr<gateway::jwt_verifier>{};
  const auto issuers = read_issuers_file(settings.oidc.issuers_file);
  if (!issuers) return issuers.failure();
  const key_cache::pauses between{std::chrono::milliseconds(settings.oidc.keys_refresh_ms),
                                  std::chrono::milliseconds(settings.oidc.keys_retry_ms)};
  const auto made = std::make_shared<issuers_verifier>(settings.oidc.clock_skew_ms);
  for (const issuer& one : *issuers) {
    auto keys = read_first_keys(one);
    if (!keys) return keys.failure();
    made->add(one, between, std::move(*keys));
  }
  return std::shared_ptr<gateway::jwt_verifier>(made);
}

}  // namespace hive::oidc
