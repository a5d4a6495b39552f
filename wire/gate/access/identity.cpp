#include "wire/gate/access/identity.hpp"

#include <algorithm>
#include <ctime>
#include <memory>
#include <optional>
#include <utility>

#include <openssl/x509.h>
#include <openssl/x509v3.h>

#include "base/hex_text.hpp"
#include "base/percent_decoding.hpp"
#include "base/task_scope.hpp"
#include "base/text.hpp"
#include "wire/gate/access/certificate_time.hpp"

namespace hive::gate {
namespace {

constexpr std::string_view scheme = "hive://";
constexpr std::size_t subject_bytes_max = 200;

error refuse(std::string why) { return {errc::invalid_argument, std::move(why), {}}; }

/// A certificate is written by whoever signed it, and quoted in logs.
std::string printable(std::string_view text) {
  std::string clean(text.substr(0, subject_bytes_max));
  std::replace_if(
      clean.begin(), clean.end(), [](char letter) { return letter < 0x20 || letter > 0x7E; }, '?');
  return clean;
}

constexpr std::string_view type_key = "type=";
constexpr std::string_view queue_key = "queue=";

std::string percent_encoded(std::string_view name) {
  std::string text;
  for (const char letter : name) {
    const std::string_view one{&letter, 1};
    text += letter == '*' || is_identity_word(one) ? std::string{one} : "%" + to_hex(one);
  }
  return text;
}

/// "type=mail;queue=eu*". Empty without a scope.
std::string scope_parameters(const std::vector<std::string>& task_types, const std::vector<std::string>& queues) {
  std::vector<std::string> parameters;
  parameters.reserve(task_types.size() + queues.size());
  for (const std::string& type : task_types) parameters.push_back(std::string{type_key} + percent_encoded(type));
  for (const std::string& queue : queues) parameters.push_back(std::string{queue_key} + percent_encoded(queue));
  return join(parameters, ";");
}

struct parsed_uri {
  std::string_view cluster;
  role_set what;
  std::string_view name;
  std::vector<std::string> task_types = {};
  std::vector<std::string> queues = {};
};

/// Fills in the scope, which is never empty. An unknown parameter is refused, because it may be a further limit.
result<void> read_scope(std::string_view parameters, parsed_uri& into) {
  if (!into.what.has_any_of(scopable_roles())) return refuse("the role " + to_string(into.what) + " cannot have one");
  for (const std::string_view one : split(parameters, ';')) {
    const bool is_type = one.starts_with(type_key);
    if (!is_type && !one.starts_with(queue_key)) return refuse("each parameter must be type=NAME or queue=NAME");
    auto name = percent_decoded(one.substr(one.find('=') + 1));
    if (!name) return refuse("two hexadecimal digits must follow each %");
    (is_type ? into.task_types : into.queues).push_back(*std::move(name));
  }
  const auto scope = make_scope(into.task_types, into.queues);
  if (!scope) return refuse(scope.failure().field + ": " + printable(scope.failure().message));
  into.task_types.assign(scope->task_types().begin(), scope->task_types().end());
  into.queues.assign(scope->queues().begin(), scope->queues().end());
  return {};
}

result<parsed_uri> parse_uri(std::string_view uri) {
  const std::string_view path = uri.substr(scheme.size());
  const std::size_t first = path.find('/');
  const std::size_t second = first == std::string_view::npos ? first : path.find('/', first + 1);
  if (second == std::string_view::npos) return refuse(printable(uri) + " is not hive://CLUSTER/ROLE/NAME");
  const std::string_view role_part = path.substr(first + 1, second - first - 1);
  const std::size_t role_end = role_part.find(';');
  parsed_uri parsed{path.substr(0, first), parse_role(role_part.substr(0, role_end)), path.substr(second + 1)};
  if (!is_identity_word(parsed.cluster) || !is_identity_word(parsed.name))
    return refuse(printable(uri) + " has no valid cluster or holder name");
  if (parsed.what.is_empty()) return refuse(printable(uri) + " has an unknown role");
  if (role_end == std::string_view::npos) return parsed;
  if (const auto read = read_scope(role_part.substr(role_end + 1), parsed); !read)
    return refuse(printable(uri) + " has an invalid scope: " + read.failure().message);
  return parsed;
}

}  // namespace

std::string identity::text() const {
  const std::string holder = cluster.empty() ? subject() : to_string(roles) + " " + name + " of " + cluster;
  return has_scope() ? holder + " with scope " + scope_parameters(task_types, queues) : holder;
}

std::string identity_uri(std::string_view cluster, role one, std::string_view name,
                         const std::vector<std::string>& task_types, const std::vector<std::string>& queues) {
  const std::string scope = scope_parameters(task_types, queues);
  return std::string(scheme) + std::string(cluster) + "/" + to_string(one) + (scope.empty() ? "" : ";" + scope) + "/" +
         std::string(name);
}

result<identity> parse_identity(const std::vector<std::string>& uris) {
  identity who;
  for (const std::string& uri : uris) {
    if (!uri.starts_with(scheme)) continue;
    const auto parsed = parse_uri(uri);
    if (!parsed) return parsed.failure();
    if (!who.roles.is_empty() && (who.cluster != parsed->cluster || who.name != parsed->name))
      return refuse("it names two clusters or two holders");
    if (!who.roles.is_empty() && (who.task_types != parsed->task_types || who.queues != parsed->queues))
      return refuse("its roles do not all have the same scope");
    who.task_types = parsed->task_types;
    who.queues = parsed->queues;
    who.cluster = parsed->cluster;
    who.name = parsed->name;
    who.roles = who.roles | parsed->what;
  }
  if (who.roles.is_empty()) return refuse("it has no URI of the form hive://CLUSTER/ROLE/NAME");
  return who;
}

result<identity> identity_of(const x509_st& certificate) {
  const std::unique_ptr<GENERAL_NAMES, decltype(&GENERAL_NAMES_free)> names(
      static_cast<GENERAL_NAMES*>(X509_get_ext_d2i(&certificate, NID_subject_alt_name, nullptr, nullptr)),
      &GENERAL_NAMES_free);
  std::vector<std::string> uris;
  const int count = names ? sk_GENERAL_NAME_num(names.get()) : 0;
  for (int at = 0; at < count; ++at) {
    const GENERAL_NAME* const name = sk_GENERAL_NAME_value(names.get(), at);
    if (name->type != GEN_URI) continue;
    const ASN1_IA5STRING* const text = name->d.uniformResourceIdentifier;
    uris.emplace_back(reinterpret_cast<const char*>(ASN1_STRING_get0_data(text)),
                      static_cast<std::size_t>(ASN1_STRING_length(text)));
  }
  auto who = parse_identity(uris);
  if (!who) return who;
  const auto until = unix_s(X509_get0_notAfter(&certificate));
  if (!until) return refuse("its expiry date cannot be read");
  who->valid_until_unix_s = *until;
  return who;
}

std::string subject_of(const x509_st& certificate) {
  char text[subject_bytes_max + 1] = "";
  X509_NAME_oneline(X509_get_subject_name(&certificate), text, sizeof text);
  return printable(text);
}

}  // namespace hive::gate
