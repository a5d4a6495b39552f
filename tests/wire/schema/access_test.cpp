#include "wire/schema/access.hpp"

#include <catch2/catch.hpp>

using namespace hive;
using schema::allowed_roles;

namespace {

const schema::operation& named(const std::string& name) {
  for (const auto& one : schema::operations())
    if (one.name == name) return one;
  throw std::logic_error("there is no operation " + name);
}

bool may(v1::TokenRole token, const std::string& name) {
  return schema::authorize(schema::role_of(token), named(name)).has_value();
}

}  // namespace

TEST_CASE("of the roles of tokens each next one may more, and a worker what workers do") {
  for (const auto& one : schema::operations()) {
    INFO(one.name);
    const auto who = allowed_roles(one.rules);
    CHECK(who.has_any_of(role::node));
    if (who.has_any_of(role::reader)) CHECK(who.has_any_of(role::client));
    if (who.has_any_of(role::reader)) CHECK(one.rules.kind() != v1::Operation::CHANGE);
    if (who.has_any_of(role::client)) CHECK(who.has_any_of(role::operator_));
    if (who.has_any_of(role::operator_)) CHECK(who.has_any_of(role::admin));
    if (who.has_any_of(role::worker)) CHECK(who.has_any_of(role::admin));
    // Who has no role, or one that this version does not know, may nothing.
    CHECK_FALSE(schema::authorize(role_set{}, one));
  }
  CHECK(may(v1::TOKEN_ROLE_READER, "ListTasks"));
  CHECK_FALSE(may(v1::TOKEN_ROLE_READER, "CreateTasks"));
  CHECK(may(v1::TOKEN_ROLE_SUBMITTER, "CreateTasks"));
  CHECK_FALSE(may(v1::TOKEN_ROLE_SUBMITTER, "ReportTasks"));
  CHECK_FALSE(may(v1::TOKEN_ROLE_SUBMITTER, "ChangeCluster"));
  CHECK(may(v1::TOKEN_ROLE_WORKER, "ReportTasks"));
  CHECK_FALSE(may(v1::TOKEN_ROLE_WORKER, "CreateTasks"));
  CHECK(may(v1::TOKEN_ROLE_OPERATOR, "ChangeCluster"));
  CHECK_FALSE(may(v1::TOKEN_ROLE_OPERATOR, "CreateToken"));
  CHECK(may(v1::TOKEN_ROLE_ADMIN, "CreateToken"));
  CHECK_FALSE(may(v1::TOKEN_ROLE_ADMIN, "PeerHello"));
  CHECK(schema::role_of(v1::TOKEN_ROLE_UNSPECIFIED).is_empty());
  CHECK(schema::role_of(static_cast<v1::TokenRole>(77)).is_empty());
}

TEST_CASE("a refusal names the operation and the roles that may") {
  const auto refused = schema::authorize(role::reader, named("CreateTasks"));
  REQUIRE_FALSE(refused);
  CHECK(refused.failure().code == errc::permission_denied);
  CHECK(refused.failure().message.find("CreateTasks") != std::string::npos);
  CHECK(refused.failure().message.find("operator") != std::string::npos);
  CHECK(refused.failure().message.find("reader") != std::string::npos);
}
