#include "apps/hived/oidc/signatures.hpp"

#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <iterator>
#include <utility>

#include <cjose/cjose.h>

#include "base/text.hpp"
#include "base/text_file.hpp"
#include "http_api/jwt_verifier.hpp"

namespace hive::oidc {

struct public_key {
  std::string id;
  std::string algorithm;  // empty: any that suits the type
  std::string curve;      // empty for RSA
  std::string members;    // the public members, as JSON
  std::unique_ptr<cjose_jwk_t, decltype(&cjose_jwk_release)> imported{nullptr, cjose_jwk_release};
};

namespace {

using nlohmann::json;

constexpr std::size_t keys_max = 100;
constexpr std::size_t rsa_bits_min = 2'048;

bool is_for_signatures(const json& jwk) {
  if (jwk.contains("use") && text_member(jwk, "use") != "sig") return false;
  const auto operations = jwk.find("key_ops");
  return operations == jwk.end() || std::find(operations->begin(), operations->end(), "verify") != operations->end();
}

/// Null if the key cannot be used.
key_ptr import_key(const json& jwk) {
  const std::string type = text_member(jwk, "kty");
  if ((type != "RSA" && type != "EC") || !is_for_signatures(jwk)) return nullptr;
  json members{{"kty", type}};
  for (const std::string_view name : split(type == "RSA" ? "n e" : "crv x y", ' ')) {
    const std::string value = text_member(jwk, std::string(name));
    if (value.empty()) return nullptr;
    members[std::string(name)] = value;
  }
  auto key = std::make_shared<public_key>();
  key->id = text_member(jwk, "kid");
  key->algorithm = text_member(jwk, "alg");
  key->curve = text_member(members, "crv");
  key->members = members.dump();
  key->imported.reset(cjose_jwk_import(key->members.data(), key->members.size(), nullptr));
  if (!key->imported) return nullptr;
  if (type == "RSA" && cjose_jwk_get_keysize(key->imported.get(), nullptr) < rsa_bits_min) return nullptr;
  return key;
}

/// Empty for the RSA algorithms.
std::string_view curve_of(std::string_view algorithm) {
  return algorithm == "ES256" ? "P-256" : algorithm == "ES384" ? "P-384" : algorithm == "ES512" ? "P-521" : "";
}

bool is_base64url(std::string_view part) {
  constexpr std::string_view letters = "ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789-_";
  return !part.empty() && part.size() % 4 != 1 && part.find_first_not_of(letters) == std::string_view::npos;
}

/// Not an object if the part is not the base64url of one.
json decode_object(std::string_view part) {
  std::uint8_t* bytes = nullptr;
  std::size_t size = 0;
  if (!cjose_base64url_decode(part.data(), part.size(), &bytes, &size, nullptr)) return nullptr;
  const std::unique_ptr<std::uint8_t, cjose_dealloc_fn_t> owned(bytes, cjose_get_dealloc());
  return json::parse(std::string_view(reinterpret_cast<const char*>(bytes), size), nullptr, false);
}

}  // namespace

const std::vector<std::string>& public_key_algorithms() {
  static const std::vector<std::string> names{"RS256", "RS384", "RS512", "PS256", "PS384",
                                              "PS512", "ES256", "ES384", "ES512"};
  return names;
}

std::string text_member(const json& object, const std::string& name) {
  const auto found = object.find(name);
  return found != object.end() && found->is_string() ? found->get<std::string>() : std::string{};
}

result<key_set> parse_key_set(std::string_view text, const key_set& earlier) {
  const auto decoded = decode_text_file(std::string{text});
  if (!decoded) return error{errc::invalid_argument, "the text " + decoded.failure().message, {}};
  const json document = json::parse(*decoded, nullptr, false);
  if (document.is_discarded())
    return error{errc::invalid_argument, "the text is not a JWK set: it is not valid JSON", {}};
  const auto list = document.find("keys");
  if (list == document.end() || !list->is_array())
    return error{errc::invalid_argument, "the text is not a JWK set, a JSON object with the list \"keys\"", {}};
  if (list->size() > keys_max)
    return error{errc::invalid_argument, "the set has more than " + std::to_string(keys_max) + " keys", {}};
  key_set keys;
  for (const json& jwk : *list) {
    const key_ptr key = import_key(jwk);
    if (!key) continue;
    const auto same = std::find_if(earlier.begin(), earlier.end(), [&key](const key_ptr& old) {
      return old->id == key->id && old->algorithm == key->algorithm && old->members == key->members;
    });
    keys.push_back(same != earlier.end() ? *same : key);
  }
  return keys;
}

result<signed_token> parse_token(std::string_view text) {
  const auto parts = split(text, '.');
  if (parts.size() != 3 || !std::all_of(parts.begin(), parts.end(), is_base64url))
    return gateway::jwt_refusal("is malformed: it must be signed, and have three parts in base64url");
  const json header = decode_object(parts[0]);
  json claims = decode_object(parts[1]);
  if (!header.is_object() || !claims.is_object())
    return gateway::jwt_refusal("is malformed: its header and its claims must be JSON objects");
  if (header.contains("crit")) return gateway::jwt_refusal("requires an extension (crit) that hive does not support");
  return signed_token{text, text_member(header, "alg"), text_member(header, "kid"), std::move(claims)};
}

key_set select_keys(const key_set& keys, const std::string& key_id, const std::string& algorithm) {
  key_set selected;
  std::copy_if(keys.begin(), keys.end(), std::back_inserter(selected), [&](const key_ptr& key) {
    return (key_id.empty() || key->id == key_id) && (key->algorithm.empty() || key->algorithm == algorithm) &&
           key->curve == curve_of(algorithm);
  });
  return selected;
}

bool is_signed_by(const signed_token& token, const public_key& key) {
  const std::unique_ptr<cjose_jws_t, decltype(&cjose_jws_release)> jws(
      cjose_jws_import(token.text.data(), token.text.size(), nullptr), cjose_jws_release);
  if (!jws) return false;
  // cjose parses the header itself, and must arrive at the algorithm that was checked.
  const char* const algorithm = cjose_header_get(cjose_jws_get_protected(jws.get()), "alg", nullptr);
  return algorithm != nullptr && token.algorithm == algorithm &&
         cjose_jws_verify(jws.get(), key.imported.get(), nullptr);
}

}  // namespace hive::oidc
