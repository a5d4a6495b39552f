#include "wire/gate/access/access_token.hpp"

#include <catch2/catch.hpp>
#include <set>

using namespace hive::gate;

TEST_CASE("each token is another one, and known as one by its looks") {
  std::set<std::string> seen;
  for (int i = 0; i < 100; ++i) {
    const auto made = make_access_token();
    REQUIRE(made);
    CHECK(made->size() == 5 + 64);
    CHECK(made->find_first_not_of("0123456789abcdef", 5) == std::string::npos);
    CHECK(is_access_token(*made));
    CHECK(seen.insert(*made).second);
  }
  CHECK_FALSE(is_access_token("0123456789abcdef"));
  CHECK_FALSE(is_access_token(""));
}

TEST_CASE("what is kept of a token is its SHA-256") {
  // FIPS 180-2, appendix B.1.
  const std::string hash = hash_of_token("abc");
  REQUIRE(hash.size() == 32);
  CHECK(hash.substr(0, 4) == "\xBA\x78\x16\xBF");
  CHECK(hash.substr(28) == std::string("\xF2\x00\x15\xAD", 4));
}
