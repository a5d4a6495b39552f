#include "replication/members/state_check.hpp"

#include <catch2/catch.hpp>

using namespace hive::replication;

namespace {

constexpr node_id one{1};
constexpr node_id two{2};
constexpr node_id three{3};

configuration members_of(member_role role_of_three) {
  return {{{one, "a:1"}, {two, "b:1"}, {three, "c:1", role_of_three}}};
}

}  // namespace

TEST_CASE("a member is contradicted once a majority of the voters has another state behind the same entry") {
  const auto members = members_of(member_role::voter);
  state_check states;
  states.note(one, {256, 7});
  states.note(three, {256, 8});
  for (const node_id own : {one, three}) {
    const auto found = states.find_difference(own, members);
    REQUIRE(found);
    CHECK(found->index == 256);
    CHECK(found->digests == "1=0000000000000007 3=0000000000000008");
    CHECK_FALSE(found->is_own_wrong);  // it may be either
  }
  // What is said of other entries says nothing of this one.
  states.note(two, {512, 7});
  CHECK_FALSE(states.find_difference(three, members)->is_own_wrong);
  states.note(two, {256, 7});
  CHECK(states.find_difference(three, members)->is_own_wrong);
  CHECK_FALSE(states.find_difference(one, members)->is_own_wrong);
}

TEST_CASE("a stand-by can be contradicted, and contradicts nobody") {
  const auto members = members_of(member_role::stand_by);
  state_check states;
  states.note(one, {256, 7});
  states.note(three, {256, 8});
  CHECK_FALSE(states.find_difference(three, members)->is_own_wrong);
  states.note(two, {256, 8});
  CHECK_FALSE(states.find_difference(one, members)->is_own_wrong);  // one voter each
  states.note(two, {256, 7});
  CHECK(states.find_difference(three, members)->is_own_wrong);
}

TEST_CASE("members that agree behind the last entry differ no more, and old entries are forgotten") {
  const auto members = members_of(member_role::voter);
  state_check states;
  states.note(one, {0, 0});  // has none to tell
  states.note(two, {0, 1});
  CHECK_FALSE(states.find_difference(one, members));
  states.note(one, {256, 7});
  states.note(two, {256, 8});
  CHECK(states.find_difference(one, members));
  states.note(one, {512, 7});
  states.note(two, {512, 7});
  CHECK_FALSE(states.find_difference(one, members));
  for (log_index index = 768; index < 100 * 256; index += 256) states.note(one, {index, 7});
  states.note(three, {256, 8});
  CHECK_FALSE(states.find_difference(one, members));
}

TEST_CASE("a difference is undecided once no state can get a majority, until a member has started anew") {
  const auto members = members_of(member_role::voter);
  state_check states;
  states.note(one, {256, 7});
  states.note(two, {256, 8});
  CHECK_FALSE(states.find_difference(one, members)->is_undecided);  // the third one will tell
  CHECK(states.find_difference(one, members, {three})->is_undecided);
  CHECK(states.find_difference(one, members_of(member_role::stand_by))->is_undecided);
  states.note(three, {256, 9});
  CHECK(states.find_difference(one, members)->is_undecided);
  states.note(three, {});
  CHECK_FALSE(states.find_difference(one, members)->is_undecided);
}
