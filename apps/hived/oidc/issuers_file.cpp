#include "apps/hived/oidc/issuers_file.hpp"

#include <algorithm>
#include <cstddef>
#include <stdexcept>
#include <string_view>
#include <utility>

#include <toml++/toml.h>

#include "apps/hived/oidc/claims.hpp"
#include "apps/hived/oidc/signatures.hpp"
#include "base/nearest_name.hpp"
#include "base/task_scope.hpp"
#include "base/text.hpp"
#include "base/text_file.hpp"

namespace hive::oidc {
namespace {

constexpr std::size_t issuers_max = 32;
constexpr std::size_t rules_max = 1'000;
constexpr std::size_t issuer_name_bytes_max = 32;
constexpr std::size_t approver_claims_max = 16;
constexpr std::size_t approver_claim_bytes_max = 128;

/// Does not leave this file.
struct mistake : std::runtime_error {
  mistake(const toml::node& at, const std::string& what) : std::runtime_error(what), line(at.source().begin.line) {}
  toml::source_index line;
};

void refuse_unknown_keys(const toml::table& table, const std::string& place, const std::vector<std::string>& known) {
  for (const auto& [key, value] : table) {
    if (std::find(known.begin(), known.end(), key.str()) != known.end()) continue;
    const std::string hint = did_you_mean(key.str(), known);
    throw mistake(value, "unknown key " + std::string(key.str()) + " in " + place +
                             (hint.empty() ? "; the keys are " + join(known) : hint));
  }
}

const toml::node& required(const toml::table& table, const std::string& key) {
  if (const toml::node* const found = table.get(key)) return *found;
  throw mistake(table, key + " is missing");
}

std::string text_of(const toml::node& value, const std::string& key) {
  const auto* const text = value.as_string();
  if (text == nullptr || text->get().empty() || text->get().find('\0') != std::string::npos)
    throw mistake(value, key + " must be a string that is not empty");
  return text->get();
}

std::string required_text(const toml::table& table, const std::string& key) {
  return text_of(required(table, key), key);
}

std::string optional_text(const toml::table& table, const std::string& key) {
  return table.contains(key) ? required_text(table, key) : std::string{};
}

std::vector<std::string> required_texts(const toml::table& table, const std::string& key) {
  const toml::node& list = required(table, key);
  if (!list.is_array() || list.as_array()->empty()) throw mistake(list, key + " must be a list of one or more strings");
  std::vector<std::string> texts;
  for (const toml::node& item : *list.as_array()) texts.push_back(text_of(item, "each item of " + key));
  return texts;
}

const toml::array& required_tables(const toml::table& table, const std::string& key, std::size_t most) {
  const toml::node& list = required(table, key);
  if (!list.is_array_of_tables() || list.as_array()->size() > most)
    throw mistake(list, key + " must be a list of 1 to " + std::to_string(most) + " tables, each headed with [[...]]");
  return *list.as_array();
}

nlohmann::json read_claim_value(const toml::node& value, const std::string& key) {
  if (const auto* const flag = value.as_boolean()) return flag->get();
  if (const auto* const number = value.as_integer()) return number->get();
  if (!value.is_string()) throw mistake(value, key + " must be a string, an integer, true, false, or a list of these");
  std::string text = text_of(value, key);
  if (text.find('*') < text.size() - 1) throw mistake(value, key + " may have a * only at its end");
  return text;
}

void read_conditions(const toml::node& value, const std::vector<std::string>& path,
                     std::vector<claim_condition>& into) {
  const std::string key = "claims" + std::string(path.empty() ? "" : ".") + join(path, ".");
  if (const auto* const table = value.as_table()) {
    if (table->empty()) throw mistake(value, key + " must not be empty; to match everybody, write sub = \"*\"");
    for (const auto& [name, inner] : *table) {
      auto longer = path;
      longer.emplace_back(name.str());
      read_conditions(inner, longer, into);
    }
    return;
  }
  if (path.empty()) throw mistake(value, "claims must be a table, such as { groups = \"platform\" }");
  claim_condition condition{path, {}};
  if (const auto* const list = value.as_array()) {
    if (list->empty()) throw mistake(value, key + " must not be an empty list");
    for (const toml::node& item : *list) condition.values.push_back(read_claim_value(item, key));
  } else {
    condition.values.push_back(read_claim_value(value, key));
  }
  into.push_back(std::move(condition));
}

/// A list is refused, because readers would disagree on whether it asks for all of its scopes or for any.
claim_condition read_oauth_scope(const toml::node& value) {
  if (!value.is_string() || value.as_string()->get().find(' ') != std::string::npos)
    throw mistake(value, "oauth_scope must be one scope, such as \"hive.submit\"; write a rule for each scope");
  claim_condition condition;
  condition.values.push_back(read_claim_value(value, "oauth_scope"));
  return condition;
}

/// An empty list is refused: it looks like "none", but a scope would read it as "any".
void read_scope(const toml::table& table, rule& into) {
  const auto names = [&table](const std::string& key) {
    return table.contains(key) ? required_texts(table, key) : std::vector<std::string>{};
  };
  const auto scope = make_scope(names("task_types"), names("queues"));
  if (!scope)
    throw mistake(required(table, scope.failure().field), scope.failure().field + ": " + scope.failure().message);
  into.task_types.assign(scope->task_types().begin(), scope->task_types().end());
  into.queues.assign(scope->queues().begin(), scope->queues().end());
}

bool has_scope(const rule& one) { return !one.task_types.empty() || !one.queues.empty(); }

rule read_rule(const toml::table& table) {
  refuse_unknown_keys(table, "a rule", {"claims", "oauth_scope", "role", "task_types", "queues"});
  rule made;
  if (const toml::node* const scope = table.get("oauth_scope")) made.conditions.push_back(read_oauth_scope(*scope));
  if (made.conditions.empty() || table.contains("claims"))
    read_conditions(required(table, "claims"), {}, made.conditions);
  const std::string name = required_text(table, "role");
  made.granted = name == "submitter" ? role_set(role::client) : parse_role(name);
  if (made.granted.is_empty() || made.granted.has_any_of(role::node))
    throw mistake(required(table, "role"), "role must be reader, submitter, worker, operator or admin, found " + name);
  read_scope(table, made);
  if (has_scope(made) && !made.granted.has_any_of(scopable_roles()))
    throw mistake(required(table, "role"), "task_types and queues need the role reader, submitter or worker");
  return made;
}

std::vector<rule> read_rules(const toml::array& tables) {
  std::vector<rule> rules;
  for (const toml::node& one : tables) {
    rule next = read_rule(*one.as_table());
    for (std::size_t i = 0; has_scope(next) && i < rules.size(); ++i) {
      if (!shadows(rules[i], next)) continue;
      throw mistake(one, "this rule's scope would never apply, because the rule in line " +
                             std::to_string(tables[i].source().begin.line) +
                             " matches all its tokens first; put the narrower rule first");
    }
    rules.push_back(std::move(next));
  }
  return rules;
}

/// Each item is a claim's name, or the list of names that leads to a nested claim.
std::vector<std::vector<std::string>> read_approver_claims(const toml::node& list) {
  if (!list.is_array() || list.as_array()->size() > approver_claims_max)
    throw mistake(list, "approver_claims must be a list of at most " + std::to_string(approver_claims_max) + " claims");
  const std::string key = "each name in approver_claims";
  std::vector<std::vector<std::string>> paths;
  for (const toml::node& item : *list.as_array()) {
    std::vector<std::string> path;
    if (const auto* const nested = item.as_array(); nested != nullptr && !nested->empty()) {
      for (const toml::node& part : *nested) path.push_back(text_of(part, key));
    } else {
      path.push_back(text_of(item, key));
    }
    const std::string name = join(path, ".");
    if (name.size() > approver_claim_bytes_max || name.find('=') != std::string::npos)
      throw mistake(item, key + " must have at most " + std::to_string(approver_claim_bytes_max) + " bytes, and no =");
    if (std::ranges::any_of(paths, [&name](const auto& earlier) { return join(earlier, ".") == name; }))
      throw mistake(item, "approver_claims lists " + name + " twice");
    paths.push_back(std::move(path));
  }
  return paths;
}

issuer read_issuer(const toml::table& table) {
  refuse_unknown_keys(table, "an issuer",
                      {"name", "issuer", "audiences", "audience_claim", "algorithms", "name_claim", "approver_claims",
                       "keys_file", "keys_url", "ca_file", "keys_token_file", "proxy", "rules"});
  issuer made;
  made.name = required_text(table, "name");
  if (!is_identity_word(made.name) || made.name.size() > issuer_name_bytes_max)
    throw mistake(required(table, "name"),
                  "name must have at most " + std::to_string(issuer_name_bytes_max) + " letters, digits, -, _ and .");
  made.url = required_text(table, "issuer");
  made.audiences = required_texts(table, "audiences");
  if (table.contains("audience_claim")) made.audience_claim = required_text(table, "audience_claim");
  if (table.contains("algorithms")) made.algorithms = required_texts(table, "algorithms");
  const auto& supported = public_key_algorithms();
  for (const std::string& algorithm : made.algorithms) {
    if (std::find(supported.begin(), supported.end(), algorithm) == supported.end())
      throw mistake(required(table, "algorithms"), "algorithms may list " + join(supported) + ", found " + algorithm);
  }
  made.name_claim = optional_text(table, "name_claim");
  if (const toml::node* const list = table.get("approver_claims")) made.approver_claims = read_approver_claims(*list);
  made.keys = {optional_text(table, "keys_file"), optional_text(table, "keys_url"), optional_text(table, "ca_file"),
               optional_text(table, "keys_token_file"), optional_text(table, "proxy")};
  if (const auto usable = check_key_source(made.keys); !usable) {
    const toml::node* const at = table.get(usable.failure().field);
    throw mistake(at != nullptr ? *at : table, usable.failure().message);
  }
  made.rules = read_rules(required_tables(table, "rules", rules_max));
  return made;
}

std::vector<issuer> read_issuers(const toml::table& root) {
  refuse_unknown_keys(root, "the file", {"issuers"});
  std::vector<issuer> all;
  for (const toml::node& one : required_tables(root, "issuers", issuers_max)) {
    issuer next = read_issuer(*one.as_table());
    for (const issuer& earlier : all) {
      if (earlier.name == next.name) throw mistake(one, "two issuers have the name " + next.name);
      if (earlier.url == next.url) throw mistake(one, "the issuer " + next.url + " is listed twice");
    }
    all.push_back(std::move(next));
  }
  return all;
}

}  // namespace

result<std::vector<issuer>> read_issuers_file(const std::string& path) {
  const auto invalid = [](const std::string& message) {
    return error{errc::invalid_argument, message, "oidc.issuers_file"};
  };
  const auto bytes = read_small_file(path);
  if (!bytes) return invalid(bytes.failure().message);
  const auto text = decode_text_file(*bytes);
  if (!text) return invalid(path + ": " + text.failure().message);
  try {
    return read_issuers(toml::parse(*text, path));
  } catch (const toml::parse_error& syntax) {
    return invalid(path + ":" + std::to_string(syntax.source().begin.line) + ": not valid TOML: " +
                   std::string(syntax.description()) + describe_pasted_text(*text, syntax.source().begin.line));
  } catch (const mistake& found) {
    return invalid(path + ":" + std::to_string(found.line) + ": " + found.what());
  }
}

}  // namespace hive::oidc
