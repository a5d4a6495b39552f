#include "wire/gate/access/identity.hpp"

#include <catch2/catch.hpp>

using namespace hive;
using namespace hive::gate;

TEST_CASE("roles, cluster and name come from the certificate's URIs") {
  const auto one = parse_identity({"https://example.org/", "hive://demo/client/carol"});
  REQUIRE(one);
  CHECK(one->cluster == "demo");
  CHECK(one->name == "carol");
  CHECK(one->roles == role_set(role::client));
  const auto both = parse_identity({"hive://demo/client/bench", "hive://demo/worker/bench"});
  REQUIRE(both);
  CHECK(both->text() == "client, worker bench of demo");
  CHECK(identity_uri("demo", role::node, "n1") == "hive://demo/node/n1");
}

TEST_CASE("a certificate that does not say clearly who holds it is refused") {
  using uris = std::vector<std::string>;
  for (const uris& names :
       {uris{}, uris{"https://demo/client/carol"}, uris{"hive://demo"}, uris{"hive://demo/client"},
        uris{"hive://demo/client/"}, uris{"hive:///client/carol"}, uris{"hive://demo/king/carol"},
        uris{"hive://demo/client/carol/more"}, uris{"hive://demo/client/ca rol"},
        uris{"hive://demo/client/carol", "hive://other/worker/carol"},
        uris{"hive://demo/client/carol", "hive://demo/node/dave"}, uris{"hive://demo/client/carol", "hive://demo/node"},
        uris{"hive://demo/client/" + std::string(64, 'x')}, uris{std::string("hive://demo/client/ca\0rol", 25)}}) {
    const auto who = parse_identity(names);
    INFO((names.empty() ? "no name" : names.back()));
    REQUIRE_FALSE(who);
    CHECK(who.failure().code == errc::invalid_argument);
  }
}

TEST_CASE("a scope is a part of each role's URI") {
  using names = std::vector<std::string>;
  const std::string uri = identity_uri("demo", role::worker, "w1", {"a/b;c", "mail.*"}, {"eu"});
  CHECK(uri == "hive://demo/worker;type=a%2fb%3bc;type=mail.*;queue=eu/w1");
  const auto who = parse_identity({uri, "hive://demo/reader;queue=eu;type=mail.*;type=a%2Fb%3Bc/w1"});
  REQUIRE(who);
  CHECK(who->roles == (role::worker | role::reader));
  CHECK(who->task_types == names{"a/b;c", "mail.*"});
  CHECK(who->queues == names{"eu"});
  CHECK(who->subject() == "certificate w1");
  CHECK(who->text() == "worker, reader w1 of demo with scope type=a%2fb%3bc;type=mail.*;queue=eu");
}

TEST_CASE("no role is read without its scope") {
  using uris = std::vector<std::string>;
  const std::string scoped = "hive://demo/client;type=a/carol";
  REQUIRE(parse_identity({scoped}));
  for (const char* const role_part :
       {"client", "worker", "operator", "client;type=b", "worker;queue=a", "worker;type=a;queue=q"}) {
    const std::string other = "hive://demo/" + std::string{role_part} + "/carol";
    INFO(other);
    CHECK_FALSE(parse_identity(uris{scoped, other}));
    CHECK_FALSE(parse_identity(uris{other, scoped}));
  }
  for (const char* const role_part :
       {"client;", "client;type=", "client;type", "client;type=a;", "client;type=a;label=b", "client;type=%4",
        "client;type=%zz", "client;type=%00", "client;type=%ff", "client;queue=*a", ";type=a", "operator;type=a",
        "admin;queue=a", "node;type=a"}) {
    INFO(role_part);
    CHECK_FALSE(parse_identity({"hive://demo/" + std::string{role_part} + "/carol"}));
  }
}
