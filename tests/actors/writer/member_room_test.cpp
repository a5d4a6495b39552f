#include "actors/writer/member_room.hpp"

#include <catch2/catch.hpp>

namespace hive {

TEST_CASE("a leader goes by the room of the fullest follower that it needs") {
  const member_room roomy{false, 9'000, 400};
  const member_room full{true, 300, 400};
  const member_room large_and_fuller{true, 1'000, 4'000};
  const auto free_bytes = [](const std::vector<member_room>& followers, std::size_t needed) {
    return room_of_needed(followers, needed).value_or(member_room{}).free_bytes;
  };
  CHECK(free_bytes({full, roomy}, 1) == 9'000);
  CHECK(free_bytes({large_and_fuller, full}, 1) == 300);
  CHECK(free_bytes({large_and_fuller, roomy, large_and_fuller, full}, 2) == 300);
  CHECK(free_bytes({full}, 2) == 300);
  CHECK_FALSE(room_of_needed({full}, 0));
  CHECK_FALSE(room_of_needed({}, 1));
}

}  // namespace hive
