// python/tests/scopes tries each operation that the schema opens to callers with a scope.
#include <algorithm>
#include <set>
#include <string>

#include <catch2/catch.hpp>

#include "wire/schema/access.hpp"

using namespace hive;

TEST_CASE("an operation is open to scoped callers only if its request can say who asks") {
  const std::set<std::string> tell_nothing_about_tasks{"Hello", "Ping", "ReadBarrier"};
  for (const auto& one : schema::operations()) {
    if (one.rules.scoped_roles().empty()) continue;
    INFO(one.name);
    const auto* const field = one.request->FindFieldByName("caller");
    const bool has_caller = field != nullptr && field->message_type() == v1::Caller::descriptor();
    CHECK(has_caller != tell_nothing_about_tasks.contains(one.name));
  }
}

TEST_CASE("a scope never adds a right") {
  for (const auto& one : schema::operations()) {
    INFO(one.name);
    for (const int scoped : one.rules.scoped_roles()) {
      CHECK(std::ranges::count(one.rules.roles(), scoped) == 1);
      CHECK((scoped == v1::Operation::CLIENT || scoped == v1::Operation::WORKER));
    }
  }
}

TEST_CASE("an operation that names no scoped role is closed to every caller with a scope") {
  gate::identity who;
  who.roles = GENERATE(role_set{role::reader}, role_set{role::client}, role_set{role::worker}, role_set{role::admin});
  who.queues = {"*"};
  for (schema::operation one : schema::operations()) {
    INFO(one.name);
    one.rules.clear_scoped_roles();
    CHECK_FALSE(schema::authorize(who, one));
  }
}
