#include "wire/schema/access.hpp"

#include "wire/schema/owner_name.hpp"

namespace hive::schema {
namespace {

/// With the word that tokens have for a client.
std::string described(role_set roles) {
  constexpr std::string_view client = "client";
  std::string text = to_string(roles);
  if (roles.has_any_of(role::client)) text.replace(text.find(client), client.size(), "client (submitter)");
  return text;
}

}  // namespace

role_set allowed_roles(const v1::Operation& rules) {
  role_set who = role::node;
  if (rules.roles_size() > 0) who = who | role::admin;
  for (const int one : rules.roles()) {
    if (one == v1::Operation::CLIENT) who = who | role::client;
    if (one == v1::Operation::CLIENT && rules.kind() != v1::Operation::CHANGE) who = who | role::reader;
    if (one == v1::Operation::WORKER) who = who | role::worker;
    if (one == v1::Operation::OPERATOR) who = who | role::operator_;
  }
  return who;
}

role_set allowed_scoped_roles(const v1::Operation& rules) {
  v1::Operation scoped;
  scoped.set_kind(rules.kind());
  *scoped.mutable_roles() = rules.scoped_roles();
  role_set who = allowed_roles(scoped);
  who.bits &= scopable_roles().bits;
  return who;
}

result<void> authorize(role_set who, const operation& what) {
  const role_set allowed = allowed_roles(what.rules);
  if (who.has_any_of(allowed)) return {};
  return error{errc::permission_denied,
               what.name + " needs one of the roles " + described(allowed) + "; you have " + described(who),
               {}};
}

result<void> authorize(const gate::identity& who, const operation& what) {
  if (auto allowed = authorize(who.roles, what); !allowed) return allowed;
  if (!who.has_scope() || who.roles.has_any_of(allowed_scoped_roles(what.rules))) return {};
  return error{
      errc::permission_denied, what.name + " cannot be limited to a scope; use a token or certificate without one", {}};
}

v1::Caller caller_of(const gate::identity& who) {
  v1::Caller caller;
  if (!who.has_scope() && who.claims.empty()) return caller;
  caller.set_name(owner_name(who));
  caller.mutable_claims()->Assign(who.claims.begin(), who.claims.end());
  if (!who.has_scope()) return caller;
  caller.mutable_scope()->mutable_task_types()->Assign(who.task_types.begin(), who.task_types.end());
  caller.mutable_scope()->mutable_queues()->Assign(who.queues.begin(), who.queues.end());
  caller.set_is_only_worker(!who.roles.has_any_of(role::client | role::reader));
  return caller;
}

role_set role_of(v1::TokenRole of_token) {
  switch (of_token) {
    case v1::TOKEN_ROLE_READER:
      return role::reader;
    case v1::TOKEN_ROLE_SUBMITTER:
      return role::client;
    case v1::TOKEN_ROLE_WORKER:
      return role::worker;
    case v1::TOKEN_ROLE_OPERATOR:
      return role::operator_;
    case v1::TOKEN_ROLE_ADMIN:
      return role::admin;
    default:
      return {};
  }
}

}  // namespace hive::schema
